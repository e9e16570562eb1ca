using Trireme.Cluster.Ssh;

namespace Trireme.Cluster.Tests.Ssh;

public class SshTargetTests
{
    [Theory]
    [InlineData("my_alias", "BatchMode=yes -- my_alias")]
    [InlineData("admin@host.example:2222", "-l admin -p 2222 -- host.example")]
    [InlineData("db:22", "-p 22 -- db")]
    [InlineData("root@2001:db8::22", "-l root -- 2001:db8::22")]
    [InlineData("[2001:db8::1]:22", "-p 22 -- 2001:db8::1")]
    public void Only_what_is_given_overrides_the_ssh_configuration(string text, string expected) =>
        Assert.EndsWith(
            expected,
            string.Join(' ', SshTarget.TryParse(text)!.Arguments(mayPrompt: false)),
            StringComparison.Ordinal
        );

    [Theory]
    [InlineData("")]
    [InlineData("root@")]
    [InlineData("-v")]
    [InlineData("-v@host")]
    [InlineData("root@-v")]
    [InlineData("host -p 22")]
    [InlineData("$HOST")]
    [InlineData("host;")]
    [InlineData("host\n")]
    [InlineData("host:0")]
    [InlineData("host:65536")]
    [InlineData("1:2:3")]
    public void Options_and_shell_syntax_are_refused(string text) => Assert.Null(SshTarget.TryParse(text));
}
