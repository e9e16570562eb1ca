using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;
using Trireme.TestKit.Client;

namespace Trireme.Volumes.Tests.Backups;

/// <summary>The backup code and an API server, with a bucket and volumes in memory and a clock that a test sets.</summary>
/// <remarks>Each call opens the target again, as the process of a command would. Snapshots are placeholders.</remarks>
internal sealed class BackedUpSite : IAsyncDisposable, IEventRecorder
{
    private const string Prefix = "0a0a0a0a";

    private readonly Clock _clock = new();

    public BackedUpSite()
    {
        Api = new(_clock);
        Context = new(new("/nonexistent"), Volumes, _clock, NullLogger.Instance);
    }

    public TestApi Api { get; }

    public MemoryBucket Bucket { get; } = new();

    public MemoryVolumes Volumes { get; } = new();

    public BackupContext Context { get; }

    public BackupPolicy Policy { get; set; } =
        new("s3://bucket", new(TimeSpan.FromHours(6), SnapshotRetention.DefaultKeep, TimeSpan.FromDays(365)))
        {
            NamePrefix = Prefix,
        };

    public CancellationToken Token { get; set; } = TestContext.Current.CancellationToken;

    public DateTimeOffset Now => _clock.GetUtcNow();

    public void Advance(TimeSpan time) => _clock.Now += time;

    public BackupRepository Open(TargetRetry? retry = null) =>
        new(Bucket.Open(), BackupRepositoryTests.Key('1'), retry);

    /// <summary>A bound claim in the namespace default, whose volume has the same name.</summary>
    public void AddVolume(string name, params byte[][] blocks)
    {
        Write(name, blocks);
        var claim = Api.Seed(
            new PersistentVolumeClaim
            {
                Metadata = new()
                {
                    Namespace = "default",
                    Name = name,
                    Uid = name,
                },
                Spec = new()
                {
                    VolumeName = name,
                    AccessModes = ["ReadWriteOnce"],
                    Resources = new() { Requests = new() { ["storage"] = "1Mi" } },
                },
            }
        );
        Api.Seed(
            new PersistentVolume
            {
                Metadata = new() { Name = name, CreationTimestamp = Now },
                Spec = new()
                {
                    AccessModes = ["ReadWriteOnce"],
                    Capacity = new() { ["storage"] = "1Mi" },
                    ClaimRef = VolumeClaims.ReferenceTo(claim),
                    Csi = new() { Driver = ReplicatedStorage.Driver, VolumeHandle = $"rbd/{name}" },
                },
            }
        );
        Advance(TimeSpan.FromSeconds(10));
    }

    public void Write(string name, params byte[][] blocks) => Volumes.Blocks[$"rbd/{name}"] = blocks;

    public async Task DeleteVolumeAsync(string name)
    {
        await Api.DeleteAsync<PersistentVolumeClaim>("default", name, null, Token);
        await Api.DeleteAsync<PersistentVolume>(null, name, null, Token);
        Volumes.Blocks.TryRemove($"rbd/{name}", out _);
    }

    public Task SetIntervalAsync(string name, string? interval)
    {
        var patch = new JsonObject
        {
            ["metadata"] = new JsonObject
            {
                ["annotations"] = new JsonObject { [BackupAnnotations.Interval] = interval },
            },
        };
        return Api.PatchAsync<PersistentVolumeClaim>(
            "default",
            name,
            Patch.Merge(Encoding.UTF8.GetBytes(patch.ToJsonString())),
            null,
            Token
        );
    }

    public string? Annotation(string volume, string name) =>
        BackupAnnotations.TextOf(Api.Peek<PersistentVolume>(null, volume)!, name);

    /// <summary>As <c>trireme backup create</c>. Returns the backup's name.</summary>
    public async Task<string> CreateAsync(bool isNewTarget = false)
    {
        using var repository = Open();
        var started = Now;
        await new BackupLedger(Api, Context, repository, Policy).CheckTargetAsync(Token, isNewTarget);
        var claims = (await new ClaimBackups(Api, Context).ListAsync(Token)).FindAll(claimed =>
            BackupCoverage.IsWanted(claimed.Claim)
        );
        var results = await new BackupScheduler(Api, Context, this).TakeAsync(repository, claims, false, Policy, Token);
        var name = await SaveSnapshotAsync(repository);
        await new SetWriter(Api, Context, repository, Policy) { Results = results, Started = started }.WriteAsync(
            name,
            null,
            Token
        );
        await new BackupPruner(Api, Context, repository, Policy).TryPruneAllAsync(Token);
        Advance(TimeSpan.FromSeconds(10));
        return name;
    }

    /// <summary>Does all that is due, in the supervisor's order.</summary>
    public async Task TickAsync()
    {
        using var repository = Open();
        var scheduler = new BackupScheduler(Api, Context, this);
        var plan = await scheduler.ReportAsync(Policy, Token);
        plan = plan.IsRoundDue(null) ? await scheduler.BeginRoundAsync(Policy, Token) : plan;
        if (plan.Due.Count > 0)
        {
            await scheduler.TakeDueAsync(repository, () => Policy, Token);
            plan = await scheduler.PlanAsync(Policy, Token);
        }

        if (plan.IsSetDue)
        {
            await new BackupLedger(Api, Context, repository, Policy).CheckTargetAsync(Token);
            await new SetWriter(Api, Context, repository, Policy).WriteAsync(
                await SaveSnapshotAsync(repository),
                null,
                Token
            );
            plan = await scheduler.PlanAsync(Policy, Token);
        }

        await (
            plan.IsPruneDue
                ? new BackupPruner(Api, Context, repository, Policy).TryPruneAllAsync(Token)
                : Task.CompletedTask
        );
        await (
            plan.NextDrill() is null
                ? Task.CompletedTask
                : new VolumeDrill(Api, Context, repository, Policy).RunDueAsync(Token)
        );
        Advance(TimeSpan.FromSeconds(10));
    }

    public async Task<string> SaveSnapshotAsync(BackupRepository repository)
    {
        var name = SnapshotName.Of(Prefix, Now);
        await repository.Target.WriteAsync(name, new byte[100], Token);
        return BackupCatalog.NameOf(name);
    }

    public async Task<List<ListedBackup>> ListAsync()
    {
        using var repository = Open();
        return await (await BackupCatalog.ReadAsync(repository, Token)).ListAsync(Token);
    }

    public async Task<BackupState> StateOfAsync(string name) =>
        (await ListAsync()).Single(backup => backup.Name == name).State;

    /// <summary>Returns how many of these volumes fail.</summary>
    public async Task<int> VerifyAsync(string name, params string[] volumes)
    {
        using var repository = Open();
        var catalog = await BackupCatalog.ReadAsync(repository, Token);
        var copies = new CopyFinder(repository, catalog, name, new([""]), isLatest: false);
        return await new BackupVerifier(Api, Context, repository, Policy).VerifyAsync(
            catalog,
            copies,
            volumes.Select(volume => (volume, volume)),
            false,
            Token
        );
    }

    /// <exception cref="BackupException">The backup has no usable copy of the volume.</exception>
    public async Task<byte[][]> RestoreAsync(
        string name,
        string volume,
        bool isLatest = false,
        TargetRetry? retry = null
    )
    {
        using var repository = Open(retry);
        var catalog = await BackupCatalog.ReadAsync(repository, Token);
        var found = await new CopyFinder(repository, catalog, name, new([""]), isLatest).FindAsync(volume, Token);
        var backup = found.Backup ?? throw new BackupException(found.Note!) { IsDamage = found.IsLost };
        await Volumes.RestoreAsync(Context, repository, backup, "rbd/restored", isDrill: false, Token);
        return Volumes.Blocks["rbd/restored"];
    }

    public async Task<BackupRecord> RecordAsync() => (await BackupRecord.ReadAsync(Api, Token))!;

    public ValueTask DisposeAsync() => Api.DisposeAsync();

    void IEventRecorder.Event(
        IKubernetesObject regarding,
        string type,
        string reason,
        string message,
        string? fieldPath
    ) { }

    /// <summary>Its timers are real, because only deadlines use them.</summary>
    private sealed class Clock : TimeProvider
    {
        public DateTimeOffset Now { get; set; } = new(2027, 1, 4, 0, 30, 0, TimeSpan.Zero);

        public override DateTimeOffset GetUtcNow() => Now;
    }
}
