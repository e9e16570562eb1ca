using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Images;

namespace Trireme.Kubelet.Tests.Images;

public class DockerKeyringTests
{
    [Theory]
    [InlineData("*.example.org", "eu.example.org/app", true)]
    [InlineData("*.example.org", "example.org/app", false)]
    [InlineData("*.example.org", "a.eu.example.org/app", false)]
    [InlineData("*.example.*", "eu.example.org:5000/app", false)]
    [InlineData("eu-*.*.org:5000", "eu-1.example.org:5000/app", true)]
    [InlineData("example.org", "example.org.test/app", false)]
    [InlineData("http://example.org/v2/team", "example.org/team/app", true)]
    [InlineData("example.org/team", "example.org/other/app", false)]
    [InlineData("example.org/team", "example.org/team-b/app", true)]
    [InlineData("example.org/team/", "example.org/team-b/app", false)]
    [InlineData("[fd00::1]:5000", "[fd00::1]:5000/app", true)]
    [InlineData("registry-1.docker.io", "registry-1.docker.io/team/app", true)]
    [InlineData("https://index.docker.io/v1/", "index.docker.io/team/app", true)]
    [InlineData("docker.io/library", "nginx", true)]
    [InlineData("", "nginx", false)]
    public void A_key_covers_hosts_label_by_label_and_paths_by_prefix(string key, string image, bool matches) =>
        Assert.Equal(matches, Logins($$"""{"{{key}}":{"username":"u"} }""", image).Length == 1);

    [Fact]
    public void Entries_are_read_leniently_and_a_malformed_one_hides_no_other()
    {
        const string Auths = """
            {
              "a.example.org/app": {"auth": "not base64!"},
              "a.example.org/a": 7,
              "*.example.org": {"Username": "wildcard", "Password": "p"},
              "a.example.org": {"username": "ignored", "auth": "dTpwdw"}
            }
            """;

        Assert.Equal(["u:pw", "wildcard:p"], Logins(Auths, "a.example.org/app"));
    }

    private static string[] Logins(string auths, string image)
    {
        var keyring = new DockerKeyring();
        keyring.Add(
            new Secret
            {
                Metadata = new() { Name = "pull" },
                Data = new() { [".dockercfg"] = Encoding.UTF8.GetBytes(auths) },
            }
        );
        Assert.True(ImageReference.TryParse(image, out var reference));
        return [.. keyring.For(reference).Select(c => $"{c.Auth.Username}:{c.Auth.Password}")];
    }
}
