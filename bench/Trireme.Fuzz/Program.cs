using System.Globalization;
using Trireme.Fuzz.Engine;
using Trireme.Fuzz.Targets;

// Started by eng/fuzz, which gives the folder for corpus and findings first.
if (args is ["--worker", var place, var name, var count, var time])
{
    Worker.Run(TargetTable.All.Single(t => t.Name == name), place, long.Parse(count, CultureInfo.InvariantCulture), int.Parse(time, CultureInfo.InvariantCulture));
    return 0;
}

var (inputs, seconds) = (1_000_000L, int.MaxValue);
var names = args is [_, not "all" and var named, ..] ? named.Split(',') : [.. TargetTable.All.Select(t => t.Name)];
if (args.Length is < 1 or > 4 || names.Except(TargetTable.All.Select(t => t.Name)).Any()
    || (args.Length > 2 && !long.TryParse(args[2], CultureInfo.InvariantCulture, out inputs))
    || (args.Length > 3 && !int.TryParse(args[3], CultureInfo.InvariantCulture, out seconds)))
{
    Console.Error.WriteLine($"usage: eng/fuzz [all|TARGET,...] [INPUTS] [SECONDS]\ntargets: {string.Join(' ', TargetTable.All.Select(t => t.Name))}");
    return 2;
}

return await new Campaign(args[0], inputs, seconds).RunAsync([.. names.Distinct()]) ? 0 : 1;
