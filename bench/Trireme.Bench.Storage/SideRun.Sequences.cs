using Trireme.Lab.Machines;

namespace Trireme.Bench.Storage;

/// <content>Runs overlapping faults. The databases may stop meanwhile, but must be whole and serve afterwards.</content>
internal sealed partial class SideRun
{
    // Machines start, a winner without data has its trial of 20 s, and pods move.
    private static readonly TimeSpan s_recoveryLimit = TimeSpan.FromSeconds(90);

    /// <inheritdoc cref="RunAsync"/>
    public Task<bool> RunSequencesAsync(IEnumerable<int> seeds, CancellationToken cancellationToken) =>
        RunEachAsync(
            ["Seed", "Faults", "Serves after the repair: RBD, CephFS"],
            seeds,
            RunSequenceAsync,
            cancellationToken
        );

    private async Task RunSequenceAsync(int seed, CancellationToken cancellationToken)
    {
        var steps = SideSequence.Of(seed, network.Sides);
        await ConnectAsync(index => network.Sides[((seed / 5) + index) % 2], commits: 10, cancellationToken);
        foreach (var step in steps)
        {
            Report($"seed {seed}: {step}");
            await ApplyAsync(step, cancellationToken);
            await Task.Delay(step.Duration, TimeProvider.System, cancellationToken);
        }

        Report($"seed {seed}: repair");
        var repaired = _clock.Elapsed;
        await ApplyAsync(new([], [], []), cancellationToken);
        var serving = AwaitServingAsync(repaired, cancellationToken);
        if (await Task.WhenAny(serving, Task.Delay(s_recoveryLimit, TimeProvider.System, cancellationToken)) != serving)
        {
            Report(await _lab.KubectlAsync(["get", "nodes,pods", "-o", "wide"], null, cancellationToken));
            Report((await storage.ReadReportAsync(cancellationToken)).Summary);
        }

        await serving;
        await EndHoldAsync(cancellationToken);
        await storage.AwaitHealthyAsync(cancellationToken);
        await AwaitServingAsync(repaired, cancellationToken);
        var outages = _clients.ConvertAll(clients => clients.TimeToServe(repaired, _clock.Elapsed));
        Console.WriteLine($"| {seed} | {string.Join("; ", steps)} | {Seconds(outages)} |");
        Expect(outages.Max() <= s_recoveryLimit, $"seed {seed} served {Seconds(outages)} after the repair");
    }

    private async Task ApplyAsync(SideStep step, CancellationToken cancellationToken)
    {
        var machines = _lab.Spec.Machines.ToLookup(SideNetwork.SiteOf, machine => _lab.Host.Machine(machine.Name));
        if (step.Off.SelectMany(site => machines[site]).Where(machine => machine.IsOn).ToList() is [_, ..] running)
        {
            await StorageLab.CutPowerAsync(running, cancellationToken);
        }

        var others = machines.Where(site => !step.Off.Contains(site.Key));
        await Task.WhenAll(others.SelectMany(site => site.Select(machine => SetAsync(machine, site.Key))));
        await network.SetAsync(step.Cuts, cancellationToken);

        async Task SetAsync(MachineControl machine, string site)
        {
            var shouldHang = step.Hung.Contains(site);
            if (!machine.IsOn || !shouldHang)
            {
                await machine.ReviveAsync(cancellationToken);
            }

            if (shouldHang)
            {
                await machine.FreezeAsync(cancellationToken);
            }
        }
    }

    // After many splits, the witness keeps the loser out for minutes. A restart makes it forget them.
    private async Task EndHoldAsync(CancellationToken cancellationToken)
    {
        var witness = _lab.Host.Machine(network[SideNetwork.Witness].Single().Name);
        var (_, senders) = await witness.TryRunAsync(["nft", "list set inet trireme-sides senders"], cancellationToken);
        if (senders.Contains("elements", StringComparison.Ordinal))
        {
            Report("restarting the witness's supervisor, to end its hold");
            await witness.SignalAsync("supervisor", ComponentSignal.Kill, cancellationToken);
        }
    }
}
