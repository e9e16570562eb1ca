using Microsoft.Extensions.Time.Testing;

namespace Trireme.Primitives.Tests;

public sealed class ChangeGateTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly ChangeGate _gate;

    public ChangeGateTests() => _gate = new(TimeSpan.FromMinutes(1), _time);

    [Fact]
    public void Rounds_repeat_until_one_settles_and_resume_at_the_resync()
    {
        Assert.False(_gate.IsUnchanged("a", 1));
        Assert.False(_gate.IsUnchanged("a", 1));

        _gate.Settle();
        _time.Advance(TimeSpan.FromSeconds(59));
        Assert.True(_gate.IsUnchanged("a", 1));

        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.False(_gate.IsUnchanged("a", 1));
    }

    [Fact]
    public void A_round_that_failed_is_repeated_although_its_inputs_changed_back()
    {
        Assert.True(Runs("a"));

        Assert.False(_gate.IsUnchanged("b"));
        Assert.False(_gate.IsUnchanged("b"));
        Assert.False(_gate.IsUnchanged("a"));
    }

    [Fact]
    public void An_unknown_input_never_lets_a_loop_rest()
    {
        Assert.True(Runs(null));
        Assert.True(Runs(null));
    }

    [Fact]
    public void A_file_that_is_created_rewritten_renamed_or_deleted_causes_one_round()
    {
        var directory = Directory.CreateTempSubdirectory().FullName;
        var file = Path.Combine(directory, "file");
        Action[] changes =
        [
            () => { },
            () => File.WriteAllText(file, "one"),
            () => File.WriteAllText(file, ""),
            () => File.SetLastWriteTimeUtc(file, DateTime.UnixEpoch),
            () => File.Move(file, file + ".old"),
            () => File.Delete(file + ".old"),
        ];

        foreach (var change in changes)
        {
            change();
            Assert.True(Runs(FileStamp.Of(directory)));
            Assert.False(Runs(FileStamp.Of(directory)));
        }

        Directory.Delete(directory);
    }

    private bool Runs(object? input)
    {
        var runs = !_gate.IsUnchanged(input);
        _gate.Settle();
        return runs;
    }
}
