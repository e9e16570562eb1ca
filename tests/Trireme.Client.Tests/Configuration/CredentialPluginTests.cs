using Trireme.Client.Configuration;
using Trireme.Primitives;

namespace Trireme.Client.Tests.Configuration;

public sealed class CredentialPluginTests
{
    [Fact]
    public async Task The_program_of_a_cloud_is_run_only_for_who_signs_in()
    {
        var kubeconfig = With("""command: printenv, args: [ANSWER], env: [{name: ANSWER, value: '{"status":{"token":"t"}}'}]""");

        Assert.Null(kubeconfig.ToOptions().Token);
        Assert.Equal("t", (await kubeconfig.SignInAsync(null, CancellationToken.None)).Token);
    }

    [Theory]
    [InlineData("command: no-such-cloud, installHint: Install it", "not in the PATH. Install it")]
    [InlineData("command: 'false'", "exit code 1")]
    [InlineData("command: echo, args: ['{}']", "neither a token")]
    [InlineData("command: echo, args: [words]", "getting credentials")]
    public async Task One_that_gives_nothing_is_named(string exec, string said) =>
        Assert.Contains(said, (await Assert.ThrowsAsync<ConfigurationException>(() => With(exec).SignInAsync(null, CancellationToken.None))).Message, StringComparison.Ordinal);

    private static Kubeconfig With(string exec) => Kubeconfig.Parse($$$"""
        clusters: [{name: c, cluster: {server: "https://192.0.2.1"}}]
        contexts: [{name: c, context: {cluster: c, user: u}}]
        users: [{name: u, user: {exec: { {{{exec}}} } }}]
        """, "/");
}
