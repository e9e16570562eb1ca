using Trireme.Chaos.Faults;
using Trireme.Lab;
using Trireme.Lab.Machines;
using Trireme.Storage;
using Trireme.Storage.Etcd;
using Trireme.Storage.Etcd.Membership;
using Trireme.TestKit;
using Trireme.TestKit.Etcd;

namespace Trireme.Chaos.Tests.Faults;

/// <summary>That a real etcd makes the system calls at which its moments are looked for, and is held on the right side of them.</summary>
public sealed class StoreMomentsTests : IAsyncLifetime
{
    private EtcdCluster _cluster = null!;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private EtcdProcess Member => _cluster.Members[0];

    private string Database => StoreMoments.DatabaseOf(Member.DataDirectory);

    private EtcdOptions Options => new() { Endpoints = _cluster.Endpoints, AttemptTimeout = Eventually.Limit, ProbeTimeout = Eventually.Limit, TotalTimeout = Eventually.Limit };

    public async ValueTask InitializeAsync() => _cluster = await EtcdCluster.StartAsync(extraArguments: ["--heartbeat-interval", "10", "--election-timeout", "100"]);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_write_is_held_at_each_moment_of_log_and_database_and_goes_on_afterwards()
    {
        await using var store = new EtcdStore(Options, TimeProvider.System);
        var log = StoreMoments.LogOf(Member.DataDirectory);
        (string File, SyscallMoment Moment)[] moments =
            [(log, StoreMoments.BeforeSync), (log, StoreMoments.AfterSync), (Database, StoreMoments.BeforeWrite), (Database, StoreMoments.AfterSync), (Database, StoreMoments.AfterSecondSync)];
        var written = 0;
        foreach (var (file, moment) in moments)
        {
            var writes = new List<Task<CommitResult>>();
            await using (var trap = await SyscallTrap.SetAsync(Member.ProcessId, file, moment))
            {
                await Eventually.HoldsAsync(
                    () =>
                    {
                        writes.Add(store.CommitAsync(Transaction.Create($"/{written++}", "x"u8.ToArray()), Stop).AsTask());
                        return trap.Sprung.IsCompleted;
                    },
                    $"{moment} on {file}");
                Assert.True(await trap.Sprung);
            }

            Assert.All(await Task.WhenAll(writes), result => Assert.True(result.Succeeded));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Killed_at_the_rename_of_a_defragmentation_it_has_or_has_not_made_it(bool after)
    {
        using var client = new EtcdClusterClient(Options, TimeProvider.System);
        Task defragmenting;
        await using (var trap = await SyscallTrap.SetAsync(Member.ProcessId, Database, after ? StoreMoments.AfterRename : StoreMoments.BeforeRename))
        {
            defragmenting = client.DefragmentAsync(Member.ClientUrl, Stop);
            Assert.True(await trap.Sprung.WaitAsync(Eventually.Limit, Stop));
            using var process = System.Diagnostics.Process.GetProcessById(Member.ProcessId);
            process.Kill();
        }

        await Assert.ThrowsAsync<StoreUnavailableException>(() => defragmenting);
        Assert.Equal(after ? 0 : 1, Directory.GetFiles(Path.GetDirectoryName(Database)!, "db.tmp*").Length);
    }

    [Fact]
    public async Task A_snapshot_is_held_while_it_is_sent()
    {
        using var folder = new TempDirectory();
        using var client = new EtcdClusterClient(Options, TimeProvider.System);
        Task<long> sending;
        await using (var trap = await SyscallTrap.SetAsync(Member.ProcessId, Database, StoreMoments.AfterRead))
        {
            await Eventually.HoldsAsync(async () => await Member.IsHealthyAsync(), "it answers under the trap");
            Assert.False(trap.Sprung.IsCompleted);
            sending = client.SnapshotAsync(folder["snapshot"], Member.ClientUrl, cancellationToken: Stop);
            Assert.True(await trap.Sprung.WaitAsync(Eventually.Limit, Stop));
            Assert.False(sending.IsCompleted);
        }

        Assert.True(await sending > 0);
    }

    [Fact]
    public async Task A_process_that_is_gone_is_refused()
    {
        var process = Member.ProcessId;
        Member.Kill();

        await Assert.ThrowsAsync<LabException>(() => SyscallTrap.SetAsync(process, Database, StoreMoments.BeforeSync));
    }
}
