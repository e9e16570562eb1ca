using System.CommandLine;
using Trireme.Commands;
using Trireme.Help;
using Trireme.Packaging;
using Trireme.Tests.Commands;

namespace Trireme.Tests.Help;

public sealed class UsageErrorsTests
{
    private static readonly RootCommand s_root = CommandTable.Create();

    [Theory]
    [InlineData("chekc", "trireme check")]
    [InlineData("chekc --help", "trireme check")]
    [InlineData("Status -o json", "trireme status")]
    [InlineData("snapshot safe", "trireme snapshot save")]
    [InlineData("snapshot lst", "trireme snapshot list")]
    [InlineData("defrag", "trireme etcd defrag")]
    [InlineData("etcd defragment", "trireme etcd defrag")]
    [InlineData("etcd-snapshot save", "trireme snapshot")]
    [InlineData("uninstall", "trireme reset")]
    [InlineData("status --kubconfig=a", "--kubeconfig")]
    [InlineData("join --tokn a", "--token")]
    [InlineData("restore --dryrun", "--dry-run")]
    [InlineData("replace --dryrun server-3", "--dry-run")]
    [InlineData("check -f a.yaml --levl info", "--level")]
    public void A_near_miss_gets_a_suggestion(string line, string suggestion) =>
        Assert.Contains($"Did you mean '{suggestion}'?", Describe(line), StringComparison.Ordinal);

    [Theory]
    [InlineData("lab frobnicate", "unknown command 'frobnicate' (see 'trireme lab --help')")]
    [InlineData("status now", "unexpected argument 'now'")]
    [InlineData("up --servers x", "invalid value 'x' for --servers: use a whole number")]
    [InlineData("status -o xml", "invalid value 'xml' for --output: use one of json, table")]
    [InlineData("completion csh", "invalid value 'csh' for SHELL: use one of bash, fish, zsh")]
    [InlineData("status --context", "--context needs a value")]
    [InlineData("etcd remove-member", "missing argument MEMBER")]
    public void A_mistake_is_named(string line, string message) =>
        Assert.StartsWith(message, Describe(line), StringComparison.Ordinal);

    [Theory]
    [InlineData("--version")]
    [InlineData("join --help")]
    [InlineData("config validate -")]
    [InlineData("restore -- --odd-name")]
    [InlineData("lab exec server-1 ls -l")]
    [InlineData("__complete -- join --tok")]
    public void A_valid_line_is_accepted(string line) => Assert.Null(Describe(line));

    [Fact]
    public void No_bad_value_of_any_flag_throws_or_names_a_runtime_type()
    {
        string[] values = ["x", "", "99999999999999999999"];
        var messages =
            from command in s_root.Children().SelectMany(child => child.Children().Prepend(child))
            where !command.FullName().StartsWith("trireme phase ", StringComparison.Ordinal)
            from flag in command.Options
            from value in values
            select UsageErrors.Describe(s_root.Parse([.. command.FullName().Split(' ').Skip(1), flag.Name, value]));

        Assert.All(messages, message => Assert.DoesNotMatch(@"System\.|Trireme\.|`1", message ?? ""));
    }

    [Fact]
    public async Task An_empty_path_is_a_usage_error()
    {
        var result = await Cli.Command("certs", "check", "--data-dir", "")
            .RunAsync(TestContext.Current.CancellationToken);

        Assert.Equal((2, "trireme: --data-dir needs a path, but is empty"), (result.ExitCode, result.Errors.Trim()));
    }

    private static string? Describe(string line) => UsageErrors.Describe(s_root.Parse(line.Split(' ')));
}
