using Trireme.Bench.Failover;
using Trireme.Bench.Storage;
using Trireme.Lab;
using Trireme.TestKit;

namespace Trireme.EndToEnd.Checks;

/// <summary>The checks that judge files and benchmark records, given forged or missing evidence.</summary>
[Collection<WithoutMachines>]
public class EvidenceCheckTests
{
    [Fact]
    public async Task A_secret_on_disk_is_found_and_a_failed_search_does_not_pass()
    {
        using var folder = new TempDirectory();
        await SearchAsync(folder.Path);

        await File.WriteAllTextAsync(folder["checkpoint"], "the password");

        await Violation.IsFoundAsync("checkpoint", () => SearchAsync(folder.Path));
        await Violation.IsFoundAsync("ExitCode = 2", () => SearchAsync(folder["missing"]));

        static Task SearchAsync(string directory) =>
            PartitionTests.AssertNotOnDiskAsync(directory, "token", "password");
    }

    [Fact]
    public void Connections_that_still_fail_or_were_never_tried_have_no_failover_time()
    {
        var recovered = Enumerable.Range(0, 100).Select(second => ((double)second, second > 3));
        var oneDeadEndpoint = Enumerable.Range(0, 100).Select(second => ((double)second, second % 6 != 0));

        Assert.Equal(3, FailoverChecks.OutageEnd([.. recovered]));
        Assert.Equal(double.PositiveInfinity, FailoverChecks.OutageEnd([.. oneDeadEndpoint]));
        Assert.Equal(double.PositiveInfinity, FailoverChecks.OutageEnd([]));
    }

    [Fact]
    public void A_false_failover_is_found_and_missing_logs_or_containers_do_not_pass()
    {
        using var logs = new TempDirectory();
        File.WriteAllLines(logs["proxy.log.1"], ["Started", "Peer worker-1 is unreachable"]);

        Assert.Single(FailoverChecks.LogLines(logs.Path, "proxy", "is unreachable"));
        Assert.Single(FailoverChecks.Replaced(["web 1", "db 2"], ["web 3", "db 2"]));
        Assert.Throws<LabException>(() => FailoverChecks.LogLines(logs.Path, "controller-manager", "has failed"));
        Assert.Throws<LabException>(() => FailoverChecks.Replaced([], []));
    }

    [Fact]
    public void A_lost_transaction_is_found_and_an_idle_database_does_not_pass()
    {
        var (first, second) = (CommitAt(1), CommitAt(2));
        CommitChecks.AllStored("db", [first, second], [first.Id, second.Id]);

        Assert.Throws<LabException>(() => CommitChecks.AllStored("db", [first, second], [second.Id]));
        Assert.Throws<LabException>(() => CommitChecks.AllStored("db", [], []));
    }

    [Fact]
    public void A_commit_by_the_old_database_after_the_takeover_is_found()
    {
        var takeover = CommitAt(5);
        CommitChecks.SingleWriter("server-1", [CommitAt(4)], takeover);

        Assert.Throws<LabException>(() => CommitChecks.SingleWriter("server-1", [CommitAt(4), CommitAt(6)], takeover));
    }

    private static Commit CommitAt(int second) =>
        new(Guid.NewGuid(), DateTime.UnixEpoch, TimeSpan.FromSeconds(second), TimeSpan.FromSeconds(second + 0.1));
}
