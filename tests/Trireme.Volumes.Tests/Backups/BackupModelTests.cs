using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Volumes;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Volumes.Tests.Backups;

/// <summary>Whatever is listed as good restores exactly the data of its time, and damage is never silent.</summary>
public class BackupModelTests
{
    private const int Steps = 24;

    [Theory]
    [InlineData(0)]
    [InlineData(10)]
    public Task The_rule_holds_for_a_year(int firstSeed) => RunAsync(Enumerable.Range(firstSeed, 10));

    [Fact]
    [Trait("Category", "Soak")]
    public Task The_rule_holds_for_a_thousand_seeds() => RunAsync(Enumerable.Range(0, 1000));

    private static Task RunAsync(IEnumerable<int> seeds) =>
        Parallel.ForEachAsync(
            seeds,
            new ParallelOptions
            {
                MaxDegreeOfParallelism = 2,
                CancellationToken = TestContext.Current.CancellationToken,
            },
            async (seed, _) =>
            {
                await using var site = new BackedUpSite();
                var model = new Model(site, new(seed));
                try
                {
                    await model.RunAsync();
                }
                catch (Exception error)
                {
                    Assert.Fail($"Seed {seed}:\n{string.Join('\n', model.Log)}\n{error}");
                }
            }
        );

    private sealed class Model(BackedUpSite site, Random random)
    {
        private readonly Dictionary<string, List<(DateTimeOffset At, byte[][] Blocks)>> _writes = [];
        private readonly List<string> _live = [];
        private readonly Dictionary<string, List<(DateTimeOffset At, string? Interval)>> _intervals = [];

        // Series and backups that were damaged on purpose. Nothing else may ever be found damaged.
        private readonly HashSet<string> _harmed = [];

        public List<string> Log { get; } = [];

        public async Task RunAsync()
        {
            var end = site.Now.AddDays(370);
            site.Policy = site.Policy with { Retention = site.Policy.Retention with { Keep = Pick(28, 28, 1, 3) } };
            AddVolume();
            AddVolume();
            for (var step = 0; step < Steps; step++)
            {
                await ChangeAsync();
                site.Advance(TimeSpan.FromMinutes(Pick(1, 35, 370, 370, 1500, 20_000, 90_000)));
                await WorkAsync();
                await (step % 12 == 11 ? CheckAsync() : Task.CompletedTask);
            }

            site.Advance(end > site.Now ? end - site.Now : TimeSpan.Zero);
            await HealAsync();
        }

        private T Pick<T>(params T[] choices) => choices[random.Next(choices.Length)];

        // Few values, so that old content returns and finds its old chunk.
        private byte[] Block() => BackupRepositoryTests.Noise(random.Next(6), 300);

        private void AddVolume()
        {
            var name = $"v{_writes.Count}";
            (_writes[name], _intervals[name]) = ([(site.Now, [Block(), Block()])], [(site.Now, null)]);
            _live.Add(name);
            site.AddVolume(name, _writes[name][0].Blocks);
        }

        private async Task ChangeAsync()
        {
            var volume = Pick([.. _live]);
            byte[][] blocks = [_writes[volume][^1].Blocks[0], Block()];
            _writes[volume].Add((site.Now, random.Next(4) == 0 ? [Block(), Block()] : blocks));
            site.Write(volume, _writes[volume][^1].Blocks);
            switch (random.Next(14))
            {
                case 0 or 1:
                    var interval = Pick("30m", "1d", "0", "0h", null);
                    Log.Add($"interval of {volume}: {interval}");
                    _intervals[volume].Add((site.Now, interval));
                    await site.SetIntervalAsync(volume, interval);
                    break;
                case 2:
                    Log.Add($"replace {volume}");
                    _live.Remove(volume);
                    await site.DeleteVolumeAsync(volume);
                    AddVolume();
                    break;
                case 3:
                    var retention = new SnapshotRetention(
                        TimeSpan.FromHours(Pick(1, 6, 24)),
                        site.Policy.Retention.Keep,
                        TimeSpan.FromDays(Pick(0, 30, 365))
                    );
                    Log.Add($"{retention}");
                    site.Policy = site.Policy with { Retention = retention };
                    break;
                case 4 or 5:
                    Damage();
                    break;
            }
        }

        private void Damage()
        {
            var files = site
                .Bucket.Files.Keys.Where(path =>
                    !path.EndsWith(".target", StringComparison.Ordinal)
                    && !path.StartsWith("damage/", StringComparison.Ordinal)
                )
                .Order()
                .ToList();
            if (files.Count == 0)
            {
                return;
            }

            // The placeholders of snapshots cannot be authenticated, so only their size changes.
            var file = Pick([.. files]);
            var (content, kind) = (
                site.Bucket.Files[file].ToArray(),
                random.Next(file.Contains('/', StringComparison.Ordinal) ? 3 : 2)
            );
            Log.Add($"damage {kind}: {file}");
            _harmed.Add(
                file.StartsWith("volumes/", StringComparison.Ordinal)
                    ? file[8..24]
                    : Path.GetFileNameWithoutExtension(file)
            );
            if (kind == 0 || content.Length < 80)
            {
                site.Bucket.Files.TryRemove(file, out _);
                return;
            }

            content[random.Next(30, content.Length)] ^= 0x55;
            site.Bucket.Files[file] = kind == 1 ? content[..^1] : content;
        }

        private async Task WorkAsync()
        {
            var (work, fault, countdown) = (
                Pick("tick", "tick", "tick", "create", "verify"),
                Pick("none", "none", "crash", "get", "put", "delete", "list"),
                random.Next(120)
            );
            Log.Add($"{site.Now:s} {work}, fault {fault} after {countdown}");
            using var process = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
            var listed = work == "verify" ? await site.ListAsync() : [];
            site.Token = process.Token;
            site.Bucket.OnRequest = (verb, _) => Meet(verb);
            site.Api.Intercept = _ => fault == "crash" ? Record.Exception(() => Meet("api")) : null;
            try
            {
                await (
                    work switch
                    {
                        "tick" => site.TickAsync(),
                        "create" => site.CreateAsync(),
                        _ when listed.Count > 0 => VerifyAsync(Pick([.. listed])),
                        _ => Task.CompletedTask,
                    }
                );
            }
            catch (Exception error)
                when (process.IsCancellationRequested
                    || (ExpectedFailure.Is(error) && (fault != "none" || _harmed.Count > 0))
                )
            {
                Log.Add($"  {error.Message}");
            }

            (site.Token, site.Bucket.OnRequest, site.Api.Intercept) = (
                TestContext.Current.CancellationToken,
                (_, _) => { },
                null
            );
            foreach (var lease in (await site.Api.ListAsync<Lease>("kube-system", null, site.Token)).Items)
            {
                await site.Api.DeleteAsync<Lease>("kube-system", lease.Metadata.Name!, null, site.Token);
            }

            site.Advance(TimeSpan.FromSeconds(10));

            void Meet(string verb)
            {
                if (fault == "crash" && Interlocked.Decrement(ref countdown) < 0)
                {
                    process.Cancel();
                    process.Token.ThrowIfCancellationRequested();
                }

                if (verb == fault && Interlocked.Add(ref countdown, -10) < 0)
                {
                    throw new SnapshotException("The daily cap is reached");
                }
            }
        }

        private Task<int> VerifyAsync(ListedBackup backup) =>
            site.VerifyAsync(
                backup.Name,
                [
                    .. (backup.Set?.Volumes ?? [])
                        .Where(volume => volume.Copy is not null)
                        .Select(volume => volume.Volume!),
                ]
            );

        private byte[][] DataOf(string volume, DateTimeOffset time) =>
            _writes[volume].FindLast(write => write.At <= time).Blocks;

        private bool WasHarmed(ListedBackup backup) =>
            _harmed.Contains(backup.Name)
            || backup.Set?.Volumes.Any(volume => _harmed.Contains(volume.Copy?[..16] ?? "")) == true;

        private async Task CheckAsync()
        {
            Log.Add("check");
            var restored = new HashSet<string>();
            foreach (var backup in await site.ListAsync())
            {
                Assert.True(
                    backup.State != BackupState.Damaged || WasHarmed(backup),
                    $"{backup.Name}: {string.Join("; ", backup.Problems)}"
                );
                foreach (var volume in backup.State == BackupState.Good ? backup.Set!.Volumes : [])
                {
                    var interval = _intervals[volume.Volume!].FindLast(change => change.At <= backup.Taken).Interval;
                    if (volume.Omission is not null)
                    {
                        Assert.True(
                            interval is not null || _writes[volume.Volume!][0].At > backup.Taken.AddDays(-1),
                            $"{backup.Name} leaves out {volume}"
                        );
                        continue;
                    }

                    var copy = BackupName.Parse(volume.Copy!)!;
                    Assert.InRange(
                        copy.Taken,
                        backup.Taken - TimeSpan.FromHours(interval == "30m" ? 0.6 : 24.1),
                        backup.Taken.AddSeconds(2)
                    );
                    if (restored.Add(volume.Copy!))
                    {
                        await RestoreAsync(backup, volume.Volume!, copy);
                    }
                }
            }
        }

        private async Task RestoreAsync(ListedBackup backup, string volume, BackupName copy)
        {
            try
            {
                Assert.Equal(DataOf(volume, copy.Taken), await site.RestoreAsync(backup.Name, volume));
            }
            catch (BackupException error) when (error.IsDamage && _harmed.Contains(copy.Series))
            {
                // Nobody has read the damaged file yet. Once somebody has, no backup that needs it is good.
                Assert.NotEqual(0, await VerifyAsync(backup));
                Assert.DoesNotContain(await site.ListAsync(), other =>
                    other.State == BackupState.Good && other.Set!.Volumes.Any(entry => entry.Copy == copy.ToString())
                );
            }
        }

        // After every backup has been verified, those that are still good all restore, and so does the next one.
        private async Task HealAsync()
        {
            Log.Add("heal");
            foreach (var backup in await site.ListAsync())
            {
                await VerifyAsync(backup);
            }

            foreach (var backup in (await site.ListAsync()).Where(backup => backup.State == BackupState.Good))
            {
                foreach (
                    var volume in backup.Set!.Volumes.Where(volume =>
                        volume.Copy is not null && _harmed.Contains(volume.Copy[..16])
                    )
                )
                {
                    Assert.Equal(
                        DataOf(volume.Volume!, BackupName.Parse(volume.Copy!)!.Taken),
                        await site.RestoreAsync(backup.Name, volume.Volume!)
                    );
                }
            }

            foreach (var volume in _live)
            {
                await site.SetIntervalAsync(volume, null);
            }

            // Damage can also lie in a copy that no set names, where the first of these two finds it.
            var name = await site.CreateAsync();
            name =
                await site.VerifyAsync(name, [.. _live]) == 0 || _harmed.Count == 0 ? name : await site.CreateAsync();
            Assert.Equal(BackupState.Good, await site.StateOfAsync(name));
            foreach (var volume in _live)
            {
                Assert.Equal(_writes[volume][^1].Blocks, await site.RestoreAsync(name, volume));
                Assert.NotNull(site.Annotation(volume, BackupAnnotations.Last));
            }
        }
    }
}
