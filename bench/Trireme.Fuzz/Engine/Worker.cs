using System.Diagnostics;
using System.Numerics;

namespace Trireme.Fuzz.Engine;

/// <summary>Fuzzes one target within this process: changes an input of the corpus, tries it, and keeps it if it got somewhere new.</summary>
internal sealed class Worker(Target target, string folder, Progress progress)
{
    // Less than the 8 MiB that Linux gives a thread, as inputs here are shorter than requests may be.
    private const int StackBytes = 1536 << 10;
    private const int LongestKept = 4096;
    private const int AllowancePerByte = 4096;

    private static readonly TimeSpan s_slow = TimeSpan.FromSeconds(1);

    private readonly string _kept = Directory.CreateDirectory(Path.Combine(folder, "corpus", target.Name)).FullName;
    private readonly Coverage _coverage = new();
    private readonly Findings _findings = new(folder, target.Name);
    private readonly Random _random = new();
    private readonly List<Sample> _corpus = [];
    private int _greediest;

    public static void Run(Target target, string folder, long inputs, int seconds)
    {
        using var progress = new Progress(folder, target.Name);
        var thread = new Thread(() => new Worker(target, folder, progress).Fuzz(inputs, TimeSpan.FromSeconds(seconds)), StackBytes);
        thread.Start();
        thread.Join();
    }

    private void Fuzz(long inputs, TimeSpan time)
    {
        var (clock, file) = (Stopwatch.StartNew(), SeedFile.Read(target.Name));
        foreach (var seed in file.Seeds.Select(target.OfSeed).Concat(target.MoreSeeds()).ToList())
        {
            Try(seed, isSeed: true);
        }

        _findings.Retry(input => Try(input));

        // The shortest first: what then adds nothing is dropped.
        foreach (var kept in new DirectoryInfo(_kept).GetFiles().OrderBy(f => f.Length))
        {
            if (!Try(File.ReadAllBytes(kept.FullName)))
            {
                kept.Delete();
            }
        }

        var mutator = new Mutator(target, file.Words, _random, Pick);
        while (progress.Inputs < inputs && clock.Elapsed < time)
        {
            var input = mutator.Next(out var ranProduct);
            if (ranProduct)
            {
                _coverage.Clear();
            }

            if (Try(input))
            {
                File.WriteAllBytes(Path.Combine(_kept, Findings.NameOf(input)), input);
            }
        }
    }

    /// <summary>Of two the one that has had less of the time: new inputs, and quick ones, are changed most often.</summary>
    private Sample Pick()
    {
        var (one, other) = (_corpus[_random.Next(_corpus.Count)], _corpus[_random.Next(_corpus.Count)]);
        var picked = one.Spent <= other.Spent ? one : other;
        picked.Spent += picked.Cost;
        return picked;
    }

    /// <summary>Whether the input was taken into the corpus.</summary>
    private bool Try(byte[] input, bool isSeed = false)
    {
        progress.Input = input;
        progress.Inputs++;
        var allowed = target.Allowance + ((long)AllowancePerByte * input.Length);
        var (took, allocated, error) = Measure(input);
        if (error is null && (took > s_slow || allocated > allowed))
        {
            // The first time may have compiled code, or filled tables that stay; and on a busy machine the clock says more than the input took.
            var worked = Environment.CpuUsage.TotalTime;
            (_, allocated, error) = Measure(input);
            took = Environment.CpuUsage.TotalTime - worked;
        }

        if (error is not null || took > s_slow || allocated > allowed)
        {
            _findings.Add(error is not null ? CauseOf(error) : took > s_slow ? "time" : "memory", input, $"{input.Length} bytes, {took.TotalSeconds:F3} s, {allocated:N0} bytes allocated\n{error}");
            _coverage.Clear();
            return false;
        }

        if (input.Length > LongestKept && !isSeed)
        {
            // Edges that only a long input takes are left to be found by a short one.
            _coverage.Clear();
            return false;
        }

        // To allocate more than any before is progress too: so what grows exponentially is climbed.
        var greed = isSeed ? 0 : BitOperations.Log2((ulong)allocated);
        if (!_coverage.Collect() && greed <= _greediest && !isSeed)
        {
            return false;
        }

        _greediest = Math.Max(_greediest, greed);
        _corpus.Add(new Sample(input, Cost: 4096 + allocated));
        (progress.Edges, progress.Corpus) = (_coverage.Edges, _corpus.Count);
        return true;
    }

    private (TimeSpan Took, long Allocated, Exception? Error) Measure(byte[] input)
    {
        var (start, before, error) = (Stopwatch.GetTimestamp(), GC.GetAllocatedBytesForCurrentThread(), (Exception?)null);
        try
        {
            target.Run(input);
        }
        catch (Exception e)
        {
            error = e;
        }

        return (Stopwatch.GetElapsedTime(start), GC.GetAllocatedBytesForCurrentThread() - before, error);
    }

    private static string CauseOf(Exception error) => error is BrokenPromiseException
        ? error.Message
        : $"{error.GetType()} {error.StackTrace?.Split('\n').FirstOrDefault(frame => frame.Contains(" Trireme.", StringComparison.Ordinal))}";
}
