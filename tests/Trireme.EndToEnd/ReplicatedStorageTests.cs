namespace Trireme.EndToEnd;

/// <summary>Single seeds of <c>bench/storage</c>. They run alone, because Ceph starves other labs of CPU.</summary>
[Collection<Alone>]
public class ReplicatedStorageTests(ITestOutputHelper output)
{
    private const string Name = "e2e-ceph";
    private const string NothingLost = "All [1-9][0-9]+ acknowledged transactions are stored";

    [Fact]
    public async Task PostgreSQL_fails_over_without_loss_while_its_old_instance_still_reaches_Ceph()
    {
        await using var lab = await OwnLab.UpAsync(Name);

        var run = await RunOneSeedAsync("faults", "Partition");

        Assert.Matches(NothingLost, run.Succeeded("bench/storage faults"));
    }

    [Fact]
    public async Task One_of_two_sides_continues_without_loss_when_their_link_breaks()
    {
        await using var lab = await OwnLab.UpAsync(Name, "--servers", "2", "--witness");

        var run = await RunOneSeedAsync("sides", "OneWayBreak");

        // The exit code also reports missed times, which only the benchmark judges.
        Assert.Contains("everything is on ", run.Errors, StringComparison.Ordinal);
        Assert.Matches(NothingLost, run.Output);
    }

    private async Task<ShellResult> RunOneSeedAsync(string command, string fault)
    {
        var timeout = TimeSpan.FromMinutes(10);
        var image = await Shell.RunAsync(
            Path.Combine(Repository.Root, "examples/postgres/image"),
            [],
            timeout: timeout
        );
        var run = await Shell.TryAsync(
            Path.Combine(Repository.Root, "artifacts/bin/Trireme.Bench.Storage/debug/Trireme.Bench.Storage"),
            [
                command,
                $"--fault={fault}",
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
        return run;
    }
}
