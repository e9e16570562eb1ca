namespace Trireme.EndToEnd;

/// <summary>One seed of <c>bench/storage faults</c>. It runs alone, because Ceph starves other labs of CPU.</summary>
[Collection<Alone>]
public class ReplicatedStorageTests(ITestOutputHelper output)
{
    private const string Name = "e2e-ceph";

    [Fact]
    public async Task PostgreSQL_fails_over_without_loss_while_its_old_instance_still_reaches_Ceph()
    {
        var timeout = TimeSpan.FromMinutes(10);
        var image = await Shell.RunAsync(
            Path.Combine(Repository.Root, "examples/postgres/image"),
            [],
            timeout: timeout
        );
        await using var lab = await OwnLab.UpAsync(Name);

        var run = await Shell.TryAsync(
            Path.Combine(Repository.Root, "artifacts/bin/Trireme.Bench.Storage/debug/Trireme.Bench.Storage"),
            [
                "faults",
                "--fault=Partition",
                "--seeds=1",
                $"--lab={Name}",
                "--binary",
                Repository.Executable,
                "--image",
                image.Trim(),
            ],
            timeout: timeout
        );

        output.WriteLine(run.Errors);
        Assert.Matches("All [1-9][0-9]+ acknowledged transactions are stored", run.Succeeded("bench/storage faults"));
    }
}
