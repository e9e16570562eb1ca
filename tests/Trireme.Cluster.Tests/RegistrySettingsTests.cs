using Trireme.Api.Documents;
using Trireme.Cluster.Registries;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests;

public sealed class RegistrySettingsTests : IDisposable
{
    private readonly TempDirectory _folder = new();

    private string Output => _folder["containerd/registries"];

    [Fact]
    public void Files_follow_the_settings_and_survive_invalid_ones()
    {
        Write(
            """
            mirrors:
              docker.io: {endpoint: ["https://cache.test:443"]}
              "*":
            configs:
              "cache.test:443": {auth: {auth: dTpw}, tls: {ca_file: '/etc/a"b.crt'}}
              registry-1.docker.io: {auth: {username: hub, password: 007}}
              login-only.test: {auth: {identity_token: t}}
            """
        );
        Assert.Throws<ConfigurationException>(() => Write("mirrors: 7"));

        Assert.Equal(
            [
                "[host]",
                "[host.\"https://cache.test\"]",
                "capabilities = [\"pull\", \"resolve\"]",
                "ca = [\"/etc/a\\\"b.crt\"]",
            ],
            File.ReadAllLines($"{Output}/named/docker.io/hosts.toml")
        );
        Assert.True(File.Exists($"{Output}/wildcard/_default/hosts.toml"));
        Assert.False(Directory.Exists($"{Output}/named/login-only.test"));
        var logins = ApiNode.Parse(File.ReadAllText($"{Output}/credentials.json"))["docker.io"]!.AsArray()!.Objects;
        Assert.Equal(
            ["https://cache.test p", "https://registry-1.docker.io 007"],
            logins.Select(login => $"{login.GetString("serveraddress")} {login.GetString("password")}")
        );

        Write("");
        Assert.Empty(Directory.GetFileSystemEntries(Output));
    }

    [Theory]
    [InlineData("mirrors: {../etc: {}}", "must be HOST")]
    [InlineData("mirrors: {a.test: {endpoints: [b]}}", "unknown field")]
    [InlineData("mirrors: {a.test: {rewrite: {a: b}}}", "rewrite is not supported")]
    [InlineData("mirrors: {a.test: {endpoint: ['https://u:hunter2@b']}}", "without credentials")]
    [InlineData("configs: {'*': {auth: {username: u, password: hunter2}}}", "needs a host name")]
    [InlineData("configs: {a.test: {auth: {password: hunter2}}}", "username and password")]
    [InlineData("configs: {a.test: {tls: {ca: hunter2}}}", "PEM")]
    [InlineData("configs: {a.test: {tls: {cert_file: /a}}}", "together")]
    [InlineData("configs: {docker.io: {}, index.docker.io: {}}", "same registry")]
    public void A_mistake_is_named_without_its_value(string yaml, string reason)
    {
        var message = Assert.Throws<ConfigurationException>(() => RegistrySettings.Parse(yaml, "test")).Message;

        Assert.Contains(reason, message, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", message, StringComparison.Ordinal);
    }

    public void Dispose() => _folder.Dispose();

    private void Write(string yaml)
    {
        var directory = new MachineDirectory(_folder.Path);
        File.WriteAllText(RegistryFiles.SettingsPath(directory), yaml);
        RegistryFiles.Write(directory);
    }
}
