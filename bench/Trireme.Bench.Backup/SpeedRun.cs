namespace Trireme.Bench.Backup;

/// <summary>Takes each step with Trireme and with restic, and compares the time and what the bucket has gained.</summary>
internal sealed class SpeedRun(string root, Bucket bucket, TriremeSide trireme)
{
    private const string Volume = "data";
    private const string ResticPrefix = "restic";
    private const double MaxStoredRatio = 1.2;

    // An unchanged backup adds only a record of a few hundred bytes, whose ratio says nothing.
    private const long NegligibleBytes = 4096;

    // Where chunks end is chance, and decides much of what one small change costs.
    private const int RangeRounds = 3;

    private bool _hasPassed = true;

    public static async Task<bool> RunAsync(string root, Bucket bucket, int mebibytes, string? sample)
    {
        using var trireme = new TriremeSide(root, bucket);
        return await new SpeedRun(root, bucket, trireme).CompareAsync((long)mebibytes << 20, sample);
    }

    private async Task<bool> CompareAsync(long bytes, string? sample)
    {
        var (files, volume) = (new SampleFiles(), Directory.CreateDirectory(trireme.PathOf(Volume)).FullName);
        var large = Path.Combine(volume, "large");
        files.WriteLargeFile(large, bytes / 2);
        files.WriteOtherFiles(volume, sample is null ? bytes / 2 : 0);
        await (sample is null ? Task.CompletedTask : Shell.RunAsync("cp", "--archive", sample, volume));
        await WarmUpAsync(files);
        await ResticAsync("init");
        var opening = await Shell.SecondsAsync(root, () => ResticAsync("cat", "config", "--no-lock"));
        Console.WriteLine(
            $"{(await Shell.RunAsync("restic", "version")).Trim()}. Each of its times includes {opening:0.00} s to start and derive its key."
        );
        Console.WriteLine($"{"", -22}{"seconds", -24}{"MiB added", -28}objects added");
        Console.WriteLine($"{"", -20} Trireme  restic ratio    Trireme    restic ratio   Trireme restic");

        await Shell.LetFilesSettleAsync();
        Report("first backup", [await BackUpAsync()]);
        Report("unchanged", [await BackUpAsync()]);
        var rounds = new List<Pair>();
        while (rounds.Count < RangeRounds)
        {
            rounds.Add(await ChangeAndBackUpAsync(isScattered: false));
        }

        Report($"1 % in a range, {RangeRounds}x", rounds);
        Report("1 % scattered", [await ChangeAndBackUpAsync(isScattered: true)]);
        Report("restore", [await RestoreAsync()]);
        return _hasPassed;

        async Task<Pair> ChangeAndBackUpAsync(bool isScattered)
        {
            files.ChangePages(large, isScattered);
            await Shell.LetFilesSettleAsync();
            return await BackUpAsync();
        }
    }

    // The released binary is compiled ahead of time, and this one as it runs.
    private async Task WarmUpAsync(SampleFiles files)
    {
        files.WriteOtherFiles(trireme.PathOf("warm"), 16 << 20);
        await trireme.BackUpAsync("warm");
        await trireme.BackUpAsync("warm");
        await trireme.RestoreAsync("warm", "warm-copy");
    }

    private async Task<Pair> BackUpAsync() =>
        new(
            await MeasureAsync(trireme.Prefix, () => trireme.BackUpAsync(Volume)),
            await MeasureAsync(ResticPrefix, () => ResticAsync("backup", trireme.PathOf(Volume)))
        );

    private async Task<Pair> RestoreAsync()
    {
        var (volume, resticCopy) = (trireme.PathOf(Volume), Path.Combine(root, "restic-copy"));
        var pair = new Pair(
            await MeasureAsync(trireme.Prefix, () => trireme.RestoreAsync(Volume, "copy")),
            await MeasureAsync(ResticPrefix, async () =>
            {
                await ResticAsync("restore", $"latest:{volume}", "--target", resticCopy);

                // Trireme's restore includes this.
                await Shell.RunAsync("sync", "--file-system", resticCopy);
            })
        );
        await Shell.RunAsync("diff", "--recursive", "--brief", "--no-dereference", volume, trireme.PathOf("copy"));
        await Shell.RunAsync("diff", "--recursive", "--brief", "--no-dereference", volume, resticCopy);
        return pair;
    }

    private async Task<Cost> MeasureAsync(string prefix, Func<Task> step)
    {
        var before = await bucket.MeasureAsync(prefix);
        var seconds = await Shell.SecondsAsync(root, step);
        var after = await bucket.MeasureAsync(prefix);
        return new(seconds, after.Bytes - before.Bytes, after.Objects - before.Objects);
    }

    private Task<string> ResticAsync(params string[] arguments) =>
        Shell.RunAsync(
            "restic",
            [
                "--quiet",
                $"--repo={bucket.ResticRepository(ResticPrefix)}",
                $"--cache-dir={Path.Combine(root, "restic-cache")}",
                "--password-command=echo bench",
                .. arguments,
            ]
        );

    private void Report(string step, List<Pair> rounds)
    {
        var (ours, restic) = (
            Cost.Sum(rounds.ConvertAll(pair => pair.Trireme)),
            Cost.Sum(rounds.ConvertAll(pair => pair.Restic))
        );
        var storedRatio = ours.Bytes > NegligibleBytes ? (double)ours.Bytes / restic.Bytes : (double?)null;
        var isMissed = ours.Seconds > restic.Seconds || storedRatio > MaxStoredRatio;
        _hasPassed &= !isMissed;
        Console.WriteLine(
            $"{step, -20}{ours.Seconds, 8:0.00}{restic.Seconds, 8:0.00}{ours.Seconds / restic.Seconds, 6:0.00}"
                + $"{ours.Bytes / 1048576.0, 11:0.0000}{restic.Bytes / 1048576.0, 10:0.0000}{storedRatio, 6:0.00}"
                + $"{ours.Objects, 10}{restic.Objects, 7}{(isMissed ? "  MISSED" : "")}"
        );
    }

    private sealed record Pair(Cost Trireme, Cost Restic);

    private sealed record Cost(double Seconds, long Bytes, long Objects)
    {
        public static Cost Sum(List<Cost> costs) =>
            new(costs.Sum(cost => cost.Seconds), costs.Sum(cost => cost.Bytes), costs.Sum(cost => cost.Objects));
    }
}
