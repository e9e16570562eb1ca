using Trireme.Client.Configuration;
using Trireme.Cluster.Apply;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Apply;

public sealed class CredentialFilesTests : IDisposable
{
    private const string Existing = """
        # my clusters
        kind: Config
        current-context: other
        clusters: [{name: other, cluster: {server: "https://other.example"}}]
        users: [{name: other, user: {token: "007"}}]
        contexts: [{name: other, context: {cluster: other, user: other}}]
        """;

    private readonly TempDirectory _folder = new();

    private string Config => _folder["config"];

    private string Key => _folder["shop.recovery-key"];

    [Fact]
    public void Both_files_are_private_and_a_repeat_writes_neither()
    {
        Save();

        Assert.All([Config, Key], path =>
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(path))
        );
        Assert.Equal("key\n", File.ReadAllText(Key));
        Assert.Equal(["192.0.2.10", "192.0.2.11"], Kubeconfig.Load(Config).ToOptions().Servers.Select(url => url.Host));

        File.Delete(Key);
        File.AppendAllText(Config, "# untouched");
        Assert.Null(Save().RecoveryKeyFile);
        Assert.EndsWith("# untouched", File.ReadAllText(Config), StringComparison.Ordinal);
        Assert.False(File.Exists(Key));
    }

    [Fact]
    public void Other_clusters_their_keys_and_a_link_survive()
    {
        File.WriteAllText(_folder["real"], Existing);
        File.CreateSymbolicLink(Config, "real");
        File.WriteAllText(Key, "of a former cluster");

        Assert.Equal(Key + ".2", Save().RecoveryKeyFile);

        var merged = Kubeconfig.Load(_folder["real"]);
        Assert.Equal("007", merged.ToOptions().Token);
        Assert.Equal("first", merged.ToOptions("shop").Token);
        Assert.Equal(Existing, File.ReadAllText(Config + ".bak"));
        Assert.Equal("of a former cluster", File.ReadAllText(Key));
    }

    [Fact]
    public void Credentials_are_refreshed_only_for_the_same_cluster()
    {
        Save();
        Save(token: "renewed");

        Assert.Throws<ConfigurationException>(() => Save(id: "another"));
        Assert.Equal("renewed", Kubeconfig.Load(Config).ToOptions().Token);
    }

    [Theory]
    [InlineData("my notes")]
    [InlineData("kind: Cluster")]
    [InlineData("{kind: Config, clusters: text}")]
    [InlineData("{kind: Config, clusters: [{name: shop}]}")]
    [InlineData("{kind: Config, users: [{name: shop-admin}]}")]
    public void A_file_that_would_lose_something_is_refused(string content)
    {
        File.WriteAllText(Config, content);

        Assert.Throws<ConfigurationException>(() => new CredentialFiles(Config, "shop").KnownClusterId());
        Assert.Throws<ConfigurationException>(() => Save());
        Assert.Equal(content, File.ReadAllText(Config));
    }

    public void Dispose() => _folder.Dispose();

    private CredentialFiles Save(string id = "id", string token = "first")
    {
        var admin = $$"""
            clusters: [{cluster: {server: "https://192.0.2.10:6443"} }]
            users: [{user: {token: {{token}} } }]
            """;
        var files = new CredentialFiles(Config, "shop");
        files.Save(new(id, admin, "key", ["https://192.0.2.11:6443"]));
        return files;
    }
}
