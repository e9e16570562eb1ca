using System.Globalization;
using BenchmarkDotNet.Running;
using Trireme.Bench;

int Number(int position, int fallback) => args.Length > position ? int.Parse(args[position], CultureInfo.InvariantCulture) : fallback;

switch (args)
{
    case ["fill", ..]: // fill [PODS]
        await CacheMeasurements.FillAsync(Number(1, 150_000));
        break;
    case ["changes", "pods" or "leases", ..]: // changes pods|leases [OBJECTS] [CHANGES] [NODES THAT WATCH]
        await CacheMeasurements.ChangeAsync(args[1], Number(2, 10_000), Number(3, 1_000_000), Number(4, 0));
        break;
    case ["nodes", ..]: // nodes [PODS]
        await CacheMeasurements.NodesAsync(Number(1, 150_000));
        break;
    default:
        BenchmarkSwitcher.FromAssembly(typeof(ListBenchmark).Assembly).Run(args);
        break;
}
