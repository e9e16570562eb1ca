using System.Buffers.Text;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Images;
using Trireme.Kubelet.Images.Providers;
using Trireme.Kubelet.Tests.Workers;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Images;

public sealed class CredentialProviderTests : IAsyncDisposable
{
    private const string Image = "eu.example.org/app:1";
    private const string Config = """
        apiVersion: kubelet.config.k8s.io/v1
        kind: CredentialProviderConfig
        providers:
        - name: sh
          apiVersion: credentialprovider.kubelet.k8s.io/v1
          matchImages: ["*.example.org"]
          defaultCacheDuration: 1h
          args: [-c, 'cd "$WORK" && cat >> requests && . ./script']
          env: [{name: WORK, value: DIRECTORY}]

        """;
    private const string WithToken = """
          tokenAttributes:
            serviceAccountTokenAudience: registry
            cacheType: ServiceAccount
            requireServiceAccount: true
            requiredServiceAccountAnnotationKeys: [role]
        """;

    private readonly TempDirectory _directory = new();
    private readonly SyncerRig _kubelet = new();
    private readonly ImageManager _images;

    public CredentialProviderTests()
    {
        var pulled = new PulledImages(new(_directory["records"]), new(_directory["keys"]));
        _images = new(_kubelet.Cri, _kubelet, pulled, _kubelet, _kubelet.Time, 2)
        {
            Providers = new(
                _directory["config"],
                "/bin",
                _kubelet.Api,
                _kubelet,
                _kubelet,
                _kubelet.Time,
                NullLogger.Instance
            ),
        };
        File.WriteAllText(_directory["requests"], "");
        Configure(Config);
        Answer("Global");
    }

    private string[] Requests => File.ReadAllLines(_directory["requests"]);

    private string LastPull => _kubelet.Cri.Calls.Last(call => call.StartsWith("PullImage", StringComparison.Ordinal));

    public async ValueTask DisposeAsync()
    {
        await _kubelet.DisposeAsync();
        _directory.Dispose();
    }

    [Theory]
    [InlineData("Global", null, 1)]
    [InlineData("Registry", null, 2)]
    [InlineData("Image", null, 3)]
    [InlineData("Global", "0s", 4)]
    public async Task Logins_are_cached_as_the_provider_says(string keyType, string? duration, int runs)
    {
        Answer(keyType, duration);
        foreach (var image in (string[])[Image, "eu.example.org/app:2", "eu.example.org/db:1", "us.example.org/db:1"])
        {
            await EnsureAsync(image);
            Assert.Equal($"PullImage {image} as robot", LastPull);
        }

        await EnsureAsync("example.com/app:1");
        Assert.Equal(("PullImage example.com/app:1", runs), (LastPull, Requests.Length));
        Assert.Equal("eu.example.org/app", ApiNode.Parse(Requests[0])["image"]!.AsString());
        _kubelet.Time.Advance(TimeSpan.FromHours(1));
        await EnsureAsync(Image);
        Assert.Equal(runs + 1, Requests.Length);
    }

    [Theory]
    [InlineData("echo hunter2 >&2; exit 1")]
    [InlineData("echo hunter2")]
    [InlineData("echo []")]
    [InlineData("true")]
    [InlineData("yes")]
    public async Task A_failing_provider_is_reported_without_its_output(string script)
    {
        await File.WriteAllTextAsync(_directory["script"], script, TestContext.Current.CancellationToken);
        await EnsureAsync(Image);
        AssertProviderFailed();
    }

    [Fact]
    public async Task A_provider_that_hangs_times_out()
    {
        await File.WriteAllTextAsync(
            _directory["script"],
            "exec tail -f /dev/null",
            TestContext.Current.CancellationToken
        );
        var pull = EnsureAsync(Image);
        await Eventually.HoldsAsync(() => Requests.Length == 1, "the provider runs");
        _kubelet.Time.Advance(TimeSpan.FromMinutes(1));
        await pull;
        AssertProviderFailed();
    }

    [Fact]
    public async Task An_invalid_edit_keeps_the_providers_and_removing_the_file_ends_them()
    {
        await EnsureAsync(Image);
        Configure("providers: [");
        await EnsureAsync(Image);
        Assert.Equal($"PullImage {Image} as robot", LastPull);
        File.Delete(_directory["config"]);
        await EnsureAsync(Image);
        Assert.Equal($"PullImage {Image}", LastPull);
    }

    [Fact]
    public async Task Logins_and_images_of_a_service_account_stay_private_to_it()
    {
        UseAccounts();
        await EnsureAsync(Image, "owner");
        var request = ApiNode.Parse(Assert.Single(Requests));
        Assert.Equal(_kubelet.Token, request["serviceAccountToken"]!.AsString());
        Assert.Equal("""{"role":"puller"}""", request["serviceAccountAnnotations"]!.ToString());
        await EnsureAsync("eu.example.org/db:1", "peer");
        await EnsureAsync("eu.example.org/web:1", "plain");
        Assert.Equal(("PullImage eu.example.org/web:1", 2), (LastPull, Requests.Length));

        _kubelet.Api.Unreachable = true;
        Assert.NotNull((await EnsureAsync(Image, "owner", "Never")).Image);
        Assert.Null((await EnsureAsync(Image, "peer", "Never")).Image);
        _kubelet.Token = TokenOf("recreated");
        Assert.Null((await EnsureAsync(Image, "owner", "Never")).Image);
    }

    [Fact]
    public async Task A_token_as_password_is_cached_only_per_token()
    {
        UseAccounts();
        Answer("Global", password: _kubelet.Token);
        await EnsureAsync(Image, "owner");
        AssertProviderFailed();

        Configure(Config + WithToken.Replace("Type: ServiceAccount", "Type: Token", StringComparison.Ordinal));
        await EnsureAsync(Image, "owner");
        Assert.Equal($"PullImage {Image} as robot", LastPull);
        _kubelet.Token += "other";
        await EnsureAsync(Image, "owner");
        Assert.Equal(3, Requests.Length);
    }

    [Theory]
    [InlineData("name: sh", "name: ../sh", "line 4: name must be a file name")]
    [InlineData("matchImages", "matchImage", "line 6: matchImage is unknown")]
    [InlineData("[\"*.example.org\"]", "example.org", "matchImages must be a list")]
    [InlineData("1h", "-1h", "must be a duration")]
    [InlineData("DIRECTORY", "7", "value must be a string")]
    [InlineData("kubelet.k8s.io/v1", "kubelet.k8s.io/v1beta1", "tokenAttributes needs")]
    [InlineData(": true", ": false", "needs requireServiceAccount")]
    public void An_invalid_configuration_is_explained(string from, string to, string expected)
    {
        var text = (Config + WithToken).Replace(from, to, StringComparison.Ordinal);
        var error = Assert.Throws<ConfigurationException>(() => new CredentialProviderConfig(text, "config"));
        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
    }

    private static string TokenOf(string uid)
    {
        var claims = $$"""{ "kubernetes.io": { "serviceaccount": { "uid": "{{uid}}" } } }""";
        return $"header.{Base64Url.EncodeToString(Encoding.UTF8.GetBytes(claims))}.signature";
    }

    private void UseAccounts()
    {
        Configure(Config + WithToken);
        _kubelet.Token = TokenOf("first");
        foreach (var name in (string[])["owner", "peer", "plain"])
        {
            Dictionary<string, string> annotations =
                name == "plain" ? [] : new() { ["role"] = "puller", ["note"] = "" };
            _kubelet.Api.Seed(
                new ServiceAccount
                {
                    Metadata = new()
                    {
                        Namespace = "default",
                        Name = name,
                        Annotations = annotations,
                    },
                }
            );
        }
    }

    private void AssertProviderFailed()
    {
        Assert.Equal($"PullImage {Image}", LastPull);
        Assert.Contains("CredentialProviderFailed", _kubelet.Events);
        Assert.DoesNotContain(_kubelet.EventMessages, text => text.Contains("hunter2", StringComparison.Ordinal));
    }

    private void Configure(string text) =>
        File.WriteAllText(_directory["config"], text.Replace("DIRECTORY", _directory.Path, StringComparison.Ordinal));

    private void Answer(string keyType, string? duration = null, string password = "hunter2")
    {
        var response = new ApiObject
        {
            ["apiVersion"] = "credentialprovider.kubelet.k8s.io/v1",
            ["kind"] = "CredentialProviderResponse",
            ["cacheKeyType"] = keyType,
            ["cacheDuration"] = duration,
            ["auth"] = new ApiObject
            {
                ["*.example.org"] = new ApiObject { ["username"] = "robot", ["password"] = password },
            },
        };
        File.WriteAllText(_directory["script"], $"echo '{response}'");
    }

    private Task<ImageResult> EnsureAsync(string image, string? account = null, string policy = "Always")
    {
        var pod = Pods.Make("main");
        pod.Spec!.ServiceAccountName = account;
        return _images.EnsureAsync(pod, image, policy, null, new(), TestContext.Current.CancellationToken);
    }
}
