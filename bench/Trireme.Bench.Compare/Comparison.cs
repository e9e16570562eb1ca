namespace Trireme.Bench.Compare;

/// <summary>Runs the contenders in turn, so that a change in the machine's speed affects all of them.</summary>
internal sealed class Comparison(FileInfo etcd, IReadOnlyList<Contender> contenders)
{
    private static readonly TimeSpan s_trialTimeout = TimeSpan.FromMinutes(10);

    public List<Sample> Samples { get; } = [];

    public async Task RunRoundAsync(Work work, int members, CancellationToken cancellationToken)
    {
        byte[]? pod = null;
        foreach (var contender in contenders)
        {
            using var plane = new ControlPlane(etcd, members);
            await plane.StartAsync(contender, cancellationToken);
            var trial = NewTrial(plane, contender.Name);
            await trial.RunAsync(work).WaitAsync(s_trialTimeout, cancellationToken);
            pod ??= trial.Pod;
        }

        if (pod is not null)
        {
            using var plane = new ControlPlane(etcd, members);
            await NewTrial(plane, "etcd alone").CommitAsync(pod, cancellationToken);
        }

        Trial NewTrial(ControlPlane plane, string name) =>
            new(plane, (figure, value) => Samples.Add(new(members, $"{work}: {figure}", name, value)));
    }
}
