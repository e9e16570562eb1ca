using System.Text;
using Trireme.Api;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Client.LeaderElection;
using Trireme.Simulation.Engine;

namespace Trireme.Simulation.Scenarios;

/// <summary>Three candidates of two versions campaign for a Lease; who leads writes his term into a ConfigMap, again and again.</summary>
/// <remarks>Holds: a write is stored only while its term lasts; nobody begins to lead while another does, unless that one was halted; in the end one leads and writes.</remarks>
internal sealed class Election(World world, ControlPlane plane)
{
    private const string Namespace = "default";
    private const string Name = "throne";

    private readonly Dictionary<Process, TimeSpan> _leadingSince = [];
    private string? _term;
    private TimeSpan _writtenAt;

    public async Task RunAsync(Process director)
    {
        await plane.ClientOf(director, Credentials.Admin).CreateAsync(new ConfigMap { Metadata = new ObjectMeta { Namespace = Namespace, Name = Name } }, director.Stopping);
        plane.Store.OnChange<Lease>((_, lease, _) => _term = new LeaseTerm(Namespace, Name, lease!.Spec!.LeaseTransitions ?? 0, lease.Spec.HolderIdentity ?? "").ToString());
        plane.Store.OnChange<ConfigMap>((_, map, revision) =>
        {
            if (map?.Data?.GetValueOrDefault("term") is { } term)
            {
                world.Demand(term == _term, $"revision {revision} is a write of the term {term}, but the Lease says {_term}");
                _writtenAt = world.Now;
            }
        });
        plane.Nemesis.Start("candidate", 3, CampaignAsync);

        await plane.Nemesis.RageAsync(TimeSpan.FromSeconds(60));
        var calm = world.Now;
        await plane.Nemesis.AwaitAsync(TimeSpan.FromSeconds(30), () => _writtenAt > calm && _leadingSince.Keys.Count(p => !p.IsDead) == 1 ? null : "there is not one leader who writes");
    }

    private Task CampaignAsync(Process process)
    {
        var client = plane.ClientOf(process, Credentials.Admin);
        var options = new LeaderElectionOptions { Namespace = Namespace, Name = Name, Identity = ControlPlane.IdentityOf(process), Version = new Version(1, world.Random.Next(2)) };
        var elector = new LeaderElector(client, options, process.Logs.CreateLogger(""), process.Clock);
        return elector.RunAsync(term => LeadAsync(process, client, elector.Term!, term), process.Stopping);
    }

    private async Task LeadAsync(Process process, IApiClient client, LeaseTerm term, CancellationToken cancellationToken)
    {
        // Who is halted cannot know that his time is over. The halt may have begun when he had won and not yet heard of it.
        bool WasHalted(Process leader, TimeSpan since) => leader.IsHalted || leader.ResumedAt > since - TimeSpan.FromSeconds(3);
        foreach (var (other, since) in _leadingSince)
        {
            world.Demand(other.IsDead || WasHalted(other, since) || WasHalted(process, world.Now), $"{process.Name} begins to lead while {other.Name} does");
        }

        _leadingSince[process] = world.Now;
        cancellationToken.Register(() => _leadingSince.Remove(process));
        var inTerm = client.InTerm(() => term);
        while (true)
        {
            try
            {
                var patch = Patch.Merge(Encoding.UTF8.GetBytes($$$"""{"data":{"term":"{{{term}}}","at":"{{{world.Now}}}"}}"""));
                await inTerm.PatchAsync<ConfigMap>(Namespace, Name, patch, null, cancellationToken);
            }
            catch (Exception e) when (ControlPlane.IsRefusal(e))
            {
                // A leader goes on for as long as he is not told to stop.
            }

            await Task.Delay(world.Seconds(0, 0.4), process.Clock, cancellationToken);
        }
    }
}
