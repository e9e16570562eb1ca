using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Packaging;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.Cluster.Upgrades;

/// <summary>What a machine does for its upgrade; the supervisor can do it, and tests can stand in.</summary>
internal interface IUpgradeHands
{
    /// <summary>Fetches a program from a server.</summary>
    /// <returns>Why it did not come; null when it is here.</returns>
    /// <exception cref="IOException">The disk has too little room for that purpose.</exception>
    Task<string?> FetchAsync(ProgramHash program, DownloadPurpose purpose, CancellationToken cancellationToken);

    /// <summary>Runs a change under the disruption lock, or not at all when the gate says to wait.</summary>
    Task GuardAsync(string cause, Func<CancellationToken, Task> change, CancellationToken cancellationToken);

    /// <summary>Runs the rest of a change under the lock that the previous supervisor took.</summary>
    Task ResumeAsync(string cause, Func<CancellationToken, Task> change, CancellationToken cancellationToken);

    /// <summary>Records that the machine failed its health check and rolls back.</summary>
    void RecordRollback(string reason);

    /// <summary>Lets the supervisor become another program. It ends soon after; what it started runs on.</summary>
    void Become(string path);

    /// <summary>Restarts components that run another program than was chosen for them. A supervisor that has just started does that by itself.</summary>
    Task RenewAsync(CancellationToken cancellationToken);

    /// <summary>Takes the engines in an archive into use, or without one those that this version of the supervisor wants.</summary>
    /// <returns>Why that cannot be; null when they run.</returns>
    Task<string?> RenewEnginesAsync(string? archive, CancellationToken cancellationToken);

    /// <summary>Goes back to the engines that ran before <see cref="RenewEnginesAsync"/>, if that brought others and they can.</summary>
    Task RevertEnginesAsync(CancellationToken cancellationToken);

    /// <summary>The machine is well with its engines: no later trouble is theirs.</summary>
    void KeepEngines();

    /// <summary>Makes the image of Trireme one of the supervisor's program, for pods that start from now on. What runs runs on, and a failure costs nothing but that.</summary>
    Task RenewImagesAsync(CancellationToken cancellationToken);

    /// <summary>Waits until the machine is well.</summary>
    /// <returns>What is still wrong when the time is up; null when it is well.</returns>
    Task<string?> ProveAsync(CancellationToken cancellationToken);
}

/// <summary>
/// Follows orders on one machine: fetches the program, and when the machine has its turn, runs it. If the machine is not well then, it goes back by itself, whether anybody can be asked or not.
/// </summary>
internal sealed class UpgradeFollower(string machine, bool isServer, MachinePrograms programs, RolloutChannel channel, IUpgradeHands hands, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_idle = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_enginesTimeout = TimeSpan.FromMinutes(1);

    private ProgramHash? _holds;
    private string? _fetchedOrder;

    public string Architecture { get; init; } = CpuArchitecture.This;

    /// <summary>Spares the reads while no upgrade is in progress.</summary>
    public ObjectWatch<ConfigMap>? Watch { get; init; }

    /// <summary>Null on a witness, which has no Node.</summary>
    public IEventRecorder? Events { get; init; }

    /// <summary>Returns why the machine must not run the binary at a path, or null if it may.</summary>
    public Func<string, CancellationToken, Task<string?>> CheckBinary { get; init; } = (_, _) => Task.FromResult<string?>(null);

    /// <summary>Called once for each order, when this machine is ready for it and before it changes.</summary>
    public Func<ProgramId, CancellationToken, Task> Announce { get; init; } = (_, _) => Task.CompletedTask;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await BeginAsync(cancellationToken);
        var retries = new RetryLog("check for an upgrade", time, logger);
        while (true)
        {
            var rolling = false;
            try
            {
                rolling = await LookAsync(cancellationToken);
                retries.Succeeded();
            }
            catch (Exception e) when (e is ApiException or ApiUnavailableException or StoreUnavailableException)
            {
                retries.Failed(e);
            }

            await Polling.NextAsync(rolling ? s_interval : s_idle, time, cancellationToken);
        }
    }

    /// <summary>Finishes a change that this supervisor is a part of.</summary>
    internal async Task BeginAsync(CancellationToken cancellationToken)
    {
        if (programs.Choice.Trial is { } trial)
        {
            await hands.ResumeAsync(
                $"upgrade to {programs.Choice.Chosen.Main.Describe()}",
                async stop => await JudgeAsync(await RenewEnginesAsync(trial, stop) ?? await hands.ProveAsync(stop), stop),
                cancellationToken);
        }
    }

    /// <summary>Does what the order wants of this machine now.</summary>
    /// <returns>Whether an upgrade is under way.</returns>
    internal async Task<bool> LookAsync(CancellationToken cancellationToken)
    {
        var order = await OrderAsync(cancellationToken);
        if (order is not null)
        {
            await FollowAsync(order, cancellationToken);
        }

        await ReportAsync(changing: false, cancellationToken);
        return order is not null;
    }

    internal async Task<UpgradeOrder?> OrderAsync(CancellationToken cancellationToken)
    {
        try
        {
            var text = UpgradeOrders.IsIdle(Watch) ? null : (await channel.ReadAsync(cancellationToken)).Text;
            return UpgradeOrders.Parse(text, UpgradeJson.Default.UpgradeOrder) is { State: UpgradeState.Rolling } order && programs.Choice.Failure?.Order != order.Id
                ? order.For(Architecture)
                : null;
        }
        catch (ApiException e) when (e.Code == HttpStatusCode.Forbidden)
        {
            return null; // a cluster in which no order was ever given has no role for it
        }
    }

    private ProgramHash? EnginesOf(string orderId) => UpgradeTarget.EnginesOf(orderId).GetValueOrDefault(Architecture);

    private async Task<string?> RenewEnginesAsync(ProgramTrial trial, CancellationToken cancellationToken)
    {
        if (EnginesOf(trial.Order) is not { } archive)
        {
            return await hands.RenewEnginesAsync(null, cancellationToken);
        }

        try
        {
            // The previous supervisor has downloaded them, unless it is too old to know of them.
            var start = time.GetTimestamp();
            while (await DownloadAsync(archive, DownloadPurpose.Urgent, cancellationToken) is { } reason)
            {
                if (time.GetElapsedTime(start) > s_enginesTimeout)
                {
                    return $"its engines cannot be downloaded: {reason}";
                }

                await Task.Delay(s_interval, time, cancellationToken);
            }
        }
        catch (IOException e)
        {
            return $"its engines cannot be downloaded: {e.Message}";
        }

        return await hands.RenewEnginesAsync(programs.Shelf.PathOf(archive), cancellationToken);
    }

    private async Task<string?> DownloadAsync(ProgramHash file, DownloadPurpose purpose, CancellationToken cancellationToken) =>
        programs.Shelf.Has(file) ? null : await hands.FetchAsync(file, purpose, cancellationToken);

    private async Task FollowAsync(UpgradeOrder order, CancellationToken cancellationToken)
    {
        try
        {
            if (_fetchedOrder != order.Id && !await FetchAsync(order, cancellationToken))
            {
                return;
            }

            if (order.Turn is { } turn && turn.Machine == machine && Next(order.Program, turn.Part) is var next && next != programs.Choice.Chosen)
            {
                await hands.GuardAsync($"upgrade to {order.Program.Describe()}", stop => ChangeAsync(order, next, stop), cancellationToken);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // No room, most likely. The choice may not have room either: then the servers lose their patience.
            Refuse(order, e.Message);
        }
    }

    private ProgramPair Next(ProgramId program, MachinePart part) => part switch
    {
        MachinePart.ControlPlane => programs.Choice.Chosen with { Main = program },
        _ when isServer => programs.Choice.Chosen with { Node = program },
        _ => new ProgramPair(program, program),
    };

    private async Task<bool> FetchAsync(UpgradeOrder order, CancellationToken cancellationToken)
    {
        var program = order.Program.Hash;
        var chosen = programs.Choice.Chosen;
        _holds = null;
        programs.Shelf.Keep([.. order.Target().Files, .. order.FormerTarget()?.Files ?? [], chosen.Main.Hash, chosen.Node.Hash, programs.This.Hash]);

        var purpose = order.Program.Version < chosen.Main.Version ? DownloadPurpose.Urgent : DownloadPurpose.Upgrade;

        // The downloads come first, because they check the disk space for all of it.
        foreach (var file in new[] { program, EnginesOf(order.Id) }.OfType<ProgramHash>().Where(file => file != programs.This.Hash))
        {
            if (await DownloadAsync(file, purpose, cancellationToken) is { } reason)
            {
                logger.LogWarning("Failed to download binary {Program} or its engines, will retry: {Reason}", order.Program.Describe(), reason);
                return false;
            }
        }

        // What runs now must be there too, and able to run alone: this machine may have to go back to it.
        var own = await programs.Shelf.AddAsync(programs.File, cancellationToken);
        if ((await programs.Shelf.WhyNotAsync(program, time, cancellationToken) ?? await CheckBinary(programs.Shelf.PathOf(program), cancellationToken)) is { } why)
        {
            Refuse(order, why);
            return false;
        }

        if (await programs.Shelf.WhyNotAsync(own, time, cancellationToken) is { } whyNot)
        {
            Refuse(order, $"rollback would be impossible because a copy of the current binary cannot be started: {whyNot}");
            return false;
        }

        // Servers also keep the other architecture's files, for machines that join later. In a rollback no server may have them.
        foreach (var file in order.Target().Files.Where(_ => isServer))
        {
            try
            {
                await DownloadAsync(file, DownloadPurpose.ForOthers, cancellationToken);
            }
            catch (IOException error)
            {
                logger.LogWarning("This server does not keep {File} for other machines: {Reason}", file.Short, error.Message);
            }
        }

        await Announce(order.Program, cancellationToken);
        (_holds, _fetchedOrder) = (program, order.Id);
        return true;
    }

    private async Task ChangeAsync(UpgradeOrder order, ProgramPair next, CancellationToken cancellationToken)
    {
        // The machine may have changed since it fetched the binary.
        if (await CheckBinary(programs.Shelf.PathOf(order.Program.Hash), cancellationToken) is { } why)
        {
            Refuse(order, why);
            return;
        }

        // Another order may be given at any moment. It waits for machines that have said this, and this one sees it if it was there before.
        await ReportAsync(changing: true, cancellationToken);
        if (await OrderAsync(cancellationToken) is not { } still || still.Id != order.Id || still.Turn != order.Turn)
        {
            return;
        }

        programs.Save(programs.Choice.Try(next, order.Id));
        logger.LogInformation("Switching this machine from {Before} to {After}", programs.Choice.Former!.Main.Describe(), order.Program.Describe());
        await SettleAsync(cancellationToken);
        await JudgeAsync(await hands.ProveAsync(cancellationToken), cancellationToken);
    }

    private async Task JudgeAsync(string? trouble, CancellationToken cancellationToken)
    {
        if (trouble is { } reason)
        {
            logger.LogError("Health check failed on {Program}, rolling back: {Reason}", programs.Choice.Chosen.Main.Describe(), reason);
            Events?.OfNode(machine, "Warning", "UpgradeReverted", $"Health check failed on the new binary, rolling back: {reason}");
            programs.Save(programs.Choice.GoBack(reason));
            hands.RecordRollback(reason);
            await hands.RevertEnginesAsync(cancellationToken);
            await SettleAsync(cancellationToken);
            return;
        }

        programs.Save(programs.Choice.Confirm());
        hands.KeepEngines();
        if (programs.Choice.Chosen.Node.Hash == programs.This.Hash)
        {
            await hands.RenewImagesAsync(cancellationToken);
        }

        Events?.OfNode(
            machine, "Normal", "Upgraded", $"The machine is healthy on {programs.Choice.Chosen.Main.Describe()}; kubelet and proxy run {programs.Choice.Chosen.Node.Describe()}");
    }

    // Another supervisor goes on from here as soon as it starts; this one goes on if it stays what it is.
    private async Task SettleAsync(CancellationToken cancellationToken)
    {
        if (programs.Choice.Chosen.Main.Hash != programs.This.Hash)
        {
            hands.Become(programs.PathOfMain() ?? throw new IOException($"{programs.Shelf.PathOf(programs.Choice.Chosen.Main.Hash)} is missing"));
            await Task.Delay(Timeout.InfiniteTimeSpan, time, cancellationToken);
        }

        await hands.RenewAsync(cancellationToken);
    }

    private void Refuse(UpgradeOrder order, string reason)
    {
        logger.LogError("This machine refused the upgrade to {Program}: {Reason}", order.Program.Describe(), reason);
        programs.Save(programs.Choice.Refuse(order.Id, reason));
    }

    private async Task ReportAsync(bool changing, CancellationToken cancellationToken)
    {
        var choice = programs.Choice;
        var report = new ProgramReport
        {
            ControlPlane = isServer ? choice.Chosen.Main : null,
            Node = choice.Chosen.Node,
            Architecture = Architecture,
            Holds = _holds,
            Changing = changing || choice.Trial is not null,
            Failure = choice.Failure,
        };
        await channel.ReportAsync(JsonSerializer.Serialize(report, UpgradeJson.Default.ProgramReport), cancellationToken);
    }
}
