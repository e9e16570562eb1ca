using System.Diagnostics;

namespace Trireme.Bench.Backup;

/// <summary>Backs up and restores many small files, and prints each side's peak resident memory so far.</summary>
internal static class MemoryRun
{
    private const string Volume = "data";
    private const long LimitBytes = 512L << 20;

    public static async Task<bool> RunAsync(string root, Bucket bucket, int files, int directories)
    {
        using var trireme = new TriremeSide(root, bucket);
        WriteFiles(trireme.PathOf(Volume), files, directories);
        await Shell.LetFilesSettleAsync();
        Console.WriteLine($"{files} files in {directories} directories");
        var hasPassed = true;
        await MeasureAsync("first backup", () => trireme.BackUpAsync(Volume));
        await MeasureAsync("unchanged", () => trireme.BackUpAsync(Volume));
        await MeasureAsync("restore", () => trireme.RestoreAsync(Volume, "copy"));
        var restored = Directory.EnumerateFiles(trireme.PathOf("copy"), "*", SearchOption.AllDirectories).Count();
        return restored == files ? hasPassed : throw new IOException($"{restored} files were restored");

        async Task MeasureAsync(string step, Func<Task> run)
        {
            var seconds = await Shell.SecondsAsync(root, run);
            using var self = Process.GetCurrentProcess();
            var (server, node) = (self.PeakWorkingSet64, trireme.NodePeakBytes);
            var isMissed = Math.Max(server, node) >= LimitBytes;
            hasPassed &= !isMissed;
            Console.WriteLine(
                $"  {step, -14}{seconds, 7:0.0} s   server {server >> 20} MiB   node {node >> 20} MiB{(isMissed ? "  MISSED" : "")}"
            );
        }
    }

    private static void WriteFiles(string volume, int files, int directories)
    {
        var content = new byte[100];
        for (var directory = 0; directory < directories; directory++)
        {
            var folder = Directory.CreateDirectory(Path.Combine(volume, $"{directory / 100}/{directory}")).FullName;
            for (var file = directory; file < files; file += directories)
            {
                Random.Shared.NextBytes(content);
                File.WriteAllBytes(Path.Combine(folder, $"{Guid.NewGuid()}.dat"), content);
            }
        }
    }
}
