using System.Globalization;
using Trireme.Bench.Backup;

// bench/backup starts this, and explains the arguments.
var hasPassed = args switch
{
    ["node", var root] => await NodeHost.ServeAsync(root),
    ["speed", var root, var endpoint, var mebibytes, .. var sample] => await SpeedRun.RunAsync(
        root,
        new Bucket(endpoint),
        Number(mebibytes),
        sample.FirstOrDefault()
    ),
    ["memory", var root, var endpoint, var files, var directories] => await MemoryRun.RunAsync(
        root,
        new Bucket(endpoint),
        Number(files),
        Number(directories)
    ),
    _ => throw new ArgumentException("Run bench/backup"),
};
return hasPassed ? 0 : 1;

static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);
