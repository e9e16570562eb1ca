using System.Security.Cryptography;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.Primitives;

namespace Trireme.Cluster.Sides;

/// <summary>Keeps a witness's Ceph monitor as the leader assigns it, and reports on it.</summary>
internal sealed class WitnessAgent(AgentMachine machine, IDaemonSupervisor supervisor) : IDisposable
{
    private readonly LocalMembership _membership = new(machine, isServer: false, supervisor);
    private readonly ECDiffieHellman _key = ECDiffieHellman.Create(ECCurve.NamedCurves.nistP256);

    /// <summary>Without Ceph's packages it can get no work, so it needs to look only for them.</summary>
    public static bool IsDormant => CephPrograms.MissingWitnessPackages().Length > 0;

    public async Task RoundAsync(WitnessNotes notes, CancellationToken cancellationToken)
    {
        string? error = null;
        var assignment = await notes.ReadAssignmentAsync(machine.Name, _key, cancellationToken);
        try
        {
            await ApplyAsync(assignment, cancellationToken);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            error = failure.Message;
        }

        var report = await _membership.SurveyAsync(error, cancellationToken) with
        {
            MissingPackages = CephPrograms.MissingWitnessPackages(),
        };
        await notes.ReportAsync(machine.Name, new(report, _key.ExportSubjectPublicKeyInfo()), cancellationToken);
    }

    public void Dispose() => _key.Dispose();

    private async Task ApplyAsync(Assignment? assignment, CancellationToken cancellationToken)
    {
        await _membership.ResumeAsync(cancellationToken);
        var state = NodeState.Load(machine.Directory);
        if (assignment is not null && await _membership.AcceptAsync(assignment, state, cancellationToken))
        {
            (state with { Sequence = assignment.Sequence }).Save(machine.Directory);
            await _membership.ApplyAsync(assignment, cancellationToken);
            await _membership.RestartOutdatedAsync(assignment, cancellationToken);
        }
    }
}
