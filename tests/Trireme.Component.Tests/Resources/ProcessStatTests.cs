using Trireme.Component.Resources;
using Trireme.TestKit;

namespace Trireme.Component.Tests.Resources;

public sealed class ProcessStatTests : IDisposable
{
    private const string Fields = "D 1 42 42 0 -1 4194560 900 0 0 0 70 30 5 6 20 0 9 0 123456 1000 200\n";

    private readonly TempDirectory _directory = new();

    [Theory]
    [InlineData("etcd")]
    [InlineData(".NET TP Worker")]
    [InlineData("a) Z 1 (b")]
    [InlineData("two\nlines)")]
    public void The_name_of_the_program_does_not_shift_the_fields(string name) =>
        Assert.Equal(new ProcessStat('D', CpuTicks: 100, StartTime: 123456), Read($"42 ({name}) {Fields}"));

    [Theory]
    [InlineData("")]
    [InlineData("42 (etcd) S 1 42")]
    public void An_incomplete_file_describes_no_process(string text) => Assert.Null(Read(text));

    [Fact]
    public void A_process_that_is_gone_has_none() => Assert.Null(ProcessStat.Read(int.MaxValue));

    public void Dispose() => _directory.Dispose();

    private ProcessStat? Read(string text)
    {
        File.WriteAllText(Path.Combine(_directory.Path, "stat"), text);
        return ProcessStat.Read(_directory.Path);
    }
}
