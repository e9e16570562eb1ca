namespace Trireme.Cluster.Upgrades;

/// <summary>A machine as whoever plans an upgrade sees it.</summary>
/// <param name="Name">Name of its Node.</param>
/// <param name="IsServer">Whether it has a control plane.</param>
/// <param name="Report">What it says of itself; null when it says nothing, or nothing that makes sense.</param>
public sealed record UpgradeMachine(string Name, bool IsServer, ProgramReport? Report)
{
    /// <summary>Why it cannot be counted on now; null when its node, and on a server the API server and the store's member, are well.</summary>
    public string? Trouble { get; init; }

    /// <summary>Whether its member leads the store.</summary>
    public bool LeadsStore { get; init; }

    /// <summary>Whether it holds a store member and is no node. It has one turn, as a worker has.</summary>
    public bool IsWitness { get; init; }

    /// <summary>Its CPU architecture; null when it is unknown.</summary>
    public string? Architecture { get; init; }

    /// <summary>False for a machine that an upgrade skips.</summary>
    internal bool TakesPart => Report is not null && (IsServer || Trouble is null);
}

/// <summary>What is to be done next for an order.</summary>
internal abstract record UpgradeStep
{
    private UpgradeStep()
    {
    }

    /// <summary>A machine may change a part of itself.</summary>
    public sealed record Give(UpgradeTurn Turn) : UpgradeStep;

    /// <summary>Nothing, until something has changed.</summary>
    public sealed record Wait(string Reason) : UpgradeStep;

    /// <summary>Nobody may go on.</summary>
    public sealed record Fail(string Reason) : UpgradeStep;

    /// <summary>All is done.</summary>
    public sealed record Done : UpgradeStep;
}

/// <summary>Decides who is next in an upgrade. It looks at nothing but its arguments: whichever server asks, the answer is the same.</summary>
/// <remarks>
/// One machine at a time, and only while every server is well. No kubelet is ever newer than an API server that it may talk to: on the way up servers come first, on the way
/// down kubelets do, by one and the same rule. The leader of the store is the last of the servers. Workers that are off are left out; one whose kubelet would then be newer than the
/// servers stops them.
/// </remarks>
internal static class UpgradePlanner
{
    private const int MaxReason = 500;

    /// <summary>The next step.</summary>
    public static UpgradeStep Next(UpgradeOrder order, IReadOnlyList<UpgradeMachine> machines)
    {
        if (machines.FirstOrDefault(m => m.Report?.Failure?.Order == order.Id) is { } failed)
        {
            return new UpgradeStep.Fail($"{failed.Name}: {Plain(failed.Report!.Failure!.Reason)}");
        }

        var target = order.Target();
        if (order.Turn is { } turn && machines.FirstOrDefault(m => m.Name == turn.Machine) is { } holder && !(IsAt(holder, turn.Part, target) && holder.Report is { Changing: false }))
        {
            return new UpgradeStep.Wait($"{turn.Machine} is upgrading its {(holder.IsWitness ? "supervisor" : Describe(turn.Part))}");
        }

        // Of an earlier order, which was replaced in the midst of a turn.
        if (machines.FirstOrDefault(m => m.Report?.Changing == true) is { } changing)
        {
            return new UpgradeStep.Wait($"{changing.Name} has not finished its previous upgrade step");
        }

        if (machines.FirstOrDefault(m => m.IsServer ? m.Trouble is not null || m.Report is null : m is { IsWitness: true, Trouble: not null }) is { } unwell)
        {
            return new UpgradeStep.Wait($"{unwell.Name}: {unwell.Trouble ?? "it has not reported its version"}");
        }

        if (MissingBuild(target, machines) is { } missing)
        {
            return new UpgradeStep.Fail(missing);
        }

        var left = Turns(target, machines);
        if (left.Count == 0)
        {
            return new UpgradeStep.Done();
        }

        // All of them before the first: what a machine lacks for it shows while nothing has changed yet.
        if (left.Select(t => machines.First(m => m.Name == t.Machine)).FirstOrDefault(m => m.Report!.Holds != target.For(m.Architecture)?.Hash) is { } without)
        {
            return new UpgradeStep.Wait($"{without.Name} is downloading the binary");
        }

        return left.FirstOrDefault(t => Obstacle(t, order.Program, machines) is null) is { } next
            ? new UpgradeStep.Give(next)
            : new UpgradeStep.Fail(Obstacle(left[0], order.Program, machines)!);
    }

    /// <summary>Names a machine for whose architecture there is no binary; null if there is none.</summary>
    public static string? MissingBuild(UpgradeTarget target, IReadOnlyList<UpgradeMachine> machines) =>
        machines.FirstOrDefault(m => m.TakesPart && target.For(m.Architecture) is null) is { } machine
            ? $"{machine.Name} needs a binary for {Plain(machine.Architecture!)}: "
                + "run 'trireme upgrade apply --release DIR' with a tarball for each architecture"
            : null;

    /// <summary>Every turn that is still to come, in the order in which they come if nothing goes wrong.</summary>
    public static IReadOnlyList<UpgradeTurn> Turns(UpgradeTarget target, IReadOnlyList<UpgradeMachine> machines)
    {
        var present = machines.Where(m => m.TakesPart)
            .OrderBy(m => m.LeadsStore).ThenBy(m => !m.IsServer).ThenBy(m => m.Name, StringComparer.Ordinal).ToList();
        var servers = present.Where(m => m.IsServer && !IsAt(m, MachinePart.ControlPlane, target)).Select(m => new UpgradeTurn(m.Name, MachinePart.ControlPlane));
        var nodes = present.Where(m => !IsAt(m, MachinePart.Node, target)).Select(m => new UpgradeTurn(m.Name, MachinePart.Node)).ToList();
        return present.Any(m => m.Report!.Node.Version > target.Program.Version) ? [.. nodes, .. servers] : [.. servers, .. nodes];
    }

    // A node wrote it, and an administrator reads it in a terminal.
    private static string Plain(string text) => string.Concat(text.Where(c => !char.IsControl(c)).Take(MaxReason));

    private static bool IsAt(UpgradeMachine machine, MachinePart part, UpgradeTarget target) => machine.Report?.Of(part) is { } running && target.Includes(running.Hash);

    private static string? Obstacle(UpgradeTurn turn, ProgramId program, IReadOnlyList<UpgradeMachine> machines) => turn.Part == MachinePart.ControlPlane
        ? machines.FirstOrDefault(m => m is { IsWitness: false, Report: { } report } && report.Node.Version > program.Version) is { } newer
            ? $"the kubelet of {newer.Name} is newer than {program.Version}, and must not be newer than the servers: start that machine, or run "
                + $"'kubectl delete node {newer.Name}' if it is permanently lost"
            : null
        : machines.FirstOrDefault(m => m.IsServer && m.Report is { ControlPlane: { } server } && server.Version < program.Version) is { } older
            ? $"the API server of {older.Name} is older than {program.Version}, and kubelets must not be newer than the servers"
            : null;

    private static string Describe(MachinePart part) => part == MachinePart.ControlPlane ? "control plane" : "kubelet and proxy";
}
