using System.Formats.Tar;
using System.IO.Compression;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Redaction;
using Trireme.Cluster.Reporting;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Support;
using Trireme.Cluster.Tests.Diagnostics;
using Trireme.Component.Checkpoints;
using Trireme.Primitives;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Support;

public sealed class SupportBundleTests
{
    private readonly List<string> _planted = [];

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Planted_secrets_are_not_in_the_bundle(bool isApiUp)
    {
        await using var api = new TestApi();
        await using var local = new ServedMachine(
            ServedMachine.Server with
            {
                HttpsProxy = $"http://user:{Plant("proxyword")}@proxy.invalid:3128",
                NotifyWebhook = $"https://hooks.invalid/services/{Plant("hookpathword")}?k={Plant("queryword")}",
                NotifyHeartbeat = $"https://ping.invalid/{Plant("pingpathword")}",
                NotifyEmail = $"smtp://user:{Plant("mailword")}@mail.invalid?from=a@b&to=c@d",
                NotifyToken = Plant("bearerword"),
            }
        );
        PlantFiles(local);
        var onServer = _planted.ToList();
        await using var remote = new ServedMachine(ServedMachine.Server with { Name = "two" });
        PlantWorkload(api, isApiUp ? null : remote);
        File.WriteAllLines(local.Data.LogOf("kubelet"), LogOf(isApiUp ? _planted : onServer));
        File.WriteAllLines(remote.Data.LogOf("kubelet"), LogOf(_planted));
        File.WriteAllText(local.Data.LogOf("audit"), Plant("auditword"));
        File.WriteAllText(local.Data.LogOf("ingress"), $"now access client=192.0.2.1 path=/{Plant("visitorword")}");
        api.Intercept = _ => isApiUp ? null : new ApiUnavailableException("down");
        using var client = await remote.ServeAsync();
        IReadOnlyList<KnownMachine> machines = [new("two", "127.0.0.1")];
        var sources = new ClusterSources(
            api,
            client,
            _ => Task.FromResult(machines),
            _ => Task.FromResult(new ClusterStatus())
        );
        using var archive = new MemoryStream();

        var summary = await new SupportBundle(
            local.Data,
            "one",
            new(5000, 64 << 20, TimeSpan.FromMinutes(10), false),
            local.Time
        ).WriteAsync(archive, sources, Stop);

        var files = Extract(archive);
        var text = string.Join('\n', files.Values);
        Assert.All(_planted.SelectMany(Encodings), value =>
            Assert.DoesNotContain(value, text, StringComparison.Ordinal)
        );
        Assert.DoesNotContain("internal error", files["manifest.json"], StringComparison.Ordinal);
        Assert.Contains("Pod default/shop saw [redacted] today", files["machines/one/logs/kubelet.log"].Split('\n'));
        Assert.Contains("Pod default/shop saw [redacted] today", files["machines/two/logs/kubelet.log"].Split('\n'));
        Assert.Contains("machines/one/components.json", summary.Missing.Keys);
        Assert.Equal((isApiUp, !isApiUp), (summary.KnewAllSecrets, summary.Missing.ContainsKey("cluster/pods.json")));
        Assert.Equal(isApiUp, text.Contains("\"image\": \"example/shop:1\"", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("GET https://me:hunter@host/x failed")]
    [InlineData("GET https://host/x?sig=hunter failed")]
    [InlineData("Authorization: Bearer hunterhunter")]
    [InlineData("""{"msg":"{\"password\":\"a hunter\"}"}""")]
    [InlineData("password: Hunter two")]
    [InlineData("AWS_SECRET_ACCESS_KEY=hunter")]
    [InlineData("join --certificate-key hunter")]
    [InlineData("join abcdef.hunter0123456789")]
    [InlineData("saw eyJhbGciOiJub25lIn0.hunter.x")]
    [InlineData("Exec with command [mysql -phunter] failed")]
    [InlineData("Liveness probe failed: hunter")]
    [InlineData("PostStartHook failed: hunter")]
    [InlineData("-----BEGIN EC PRIVATE KEY-----\nhunter\n-----END EC PRIVATE KEY-----")]
    public void Unknown_credentials_are_masked_by_their_form(string text) =>
        Assert.DoesNotContain(
            "hunter",
            FileRedaction.Apply("a.log", text, SecretPatterns.Redact),
            StringComparison.OrdinalIgnoreCase
        );

    [Theory]
    [InlineData("Failed to refresh the token: Connection refused")]
    [InlineData("Secret default/db not found for pod shop-5d78c9869d-x7k2p at https://192.0.2.1:6443/api/v1")]
    [InlineData("lost leader 8e9e05c52164694d in ValidatingAdmissionPolicyBinding")]
    public void Ordinary_messages_stay(string text) => Assert.Equal(text, SecretPatterns.RedactStrictly(text));

    [Fact]
    public void The_clusters_own_values_do_not_blank_names_times_and_networks()
    {
        const string Line = "2026-01-01T03:04:05Z trireme routes 192.0.2.0/24";
        var secrets = new KnownSecrets();

        secrets.Add("2026-01-02T03:04:05Z\nname: trireme\n--cidr=192.0.2.0/24");

        Assert.Equal(Line, secrets.Redact(Line));
    }

    [Fact]
    public async Task What_hangs_is_too_large_or_has_a_bad_name_is_listed_as_missing()
    {
        var time = new FakeTimeProvider();
        var parts = new ReportBuilder(TimeSpan.FromSeconds(1), time, Stop);
        parts.Add("hangs", _ => new TaskCompletionSource<string>().Task);
        time.Advance(TimeSpan.FromSeconds(1));
        parts.Add("large", () => new string(' ', 101));
        parts.Add("a/../../b", () => "text");
        parts.Add("small", () => "text");
        using var archive = new MemoryStream();

        var summary = new BundleArchive(new(), true, time.GetUtcNow()).Write(
            archive,
            await parts.FinishAsync(),
            100,
            Stop
        );

        Assert.Equal(["a/../../b", "hangs", "large"], summary.Missing.Keys);
        Assert.Equal(["small", "manifest.json"], Extract(archive).Keys);
    }

    private static string Base64(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));

    private static string[] Encodings(string value) =>
        [
            value,
            Base64(value),
            Base64("u:" + value),
            Base64("user" + value),
            Base64(Base64(value)),
            Convert.ToHexString(Encoding.UTF8.GetBytes(value)),
            Uri.EscapeDataString(value),
            Uri.EscapeDataString(Base64(value)),
            System.Net.WebUtility.UrlEncode(value),
            JsonEncodedText.Encode(value).Value,
        ];

    private static IEnumerable<string> LogOf(IEnumerable<string> values) =>
        values.SelectMany(Encodings).Select(value => $"Pod default/shop saw {value} today");

    private static Dictionary<string, string> Extract(MemoryStream archive)
    {
        archive.Position = 0;
        using var reader = new TarReader(new GZipStream(archive, CompressionMode.Decompress));
        var files = new Dictionary<string, string>();
        while (reader.GetNextEntry() is { } entry)
        {
            files[entry.Name["trireme-support/".Length..]] = new StreamReader(entry.DataStream!).ReadToEnd();
        }

        return files;
    }

    // Most are plain words, which no pattern would find.
    private string Plant(string value)
    {
        _planted.Add(value);
        return value;
    }

    private void PlantFiles(ServedMachine machine)
    {
        var root = machine.Data.Root;
        Directory.CreateDirectory(machine.Data.Webhooks);
        File.WriteAllText(machine.Data.TokenWebhook, $"users:\n- user:\n    token: {Plant("reviewword")}\n");
        File.WriteAllText(
            $"{root}/s3-credentials",
            $"[default]\r\naws_secret_access_key = {Plant("bucket/word+")}\r\n"
        );
        File.WriteAllText(
            $"{root}/registries.yaml",
            $"configs: {{r: {{auth: {{password: '{Plant("registry word")}'}}}}}}"
        );
        File.WriteAllText(
            $"{root}/credential-providers.yaml",
            $"providers: [{{env: [{{name: KEY, value: '{Plant("provider word")}'}}]}}]"
        );
        Plant(RecoveryKey.Of(machine.Pki).ToString());
        Plant(File.ReadAllLines(machine.Pki.PathOf("ca.key"))[2]);
        Plant(File.ReadAllLines(machine.Pki.PathOf("admin.key"))[2]);
    }

    private void PlantWorkload(TestApi api, ServedMachine? node)
    {
        var secret = api.Seed(
            new Secret
            {
                Metadata = new() { Namespace = "default", Name = "db" },
                Data = new()
                {
                    ["password"] = Encoding.UTF8.GetBytes(Plant("pä\"ss w&rd\\?>")),
                    ["url"] = Encoding.UTF8.GetBytes($"postgres://app:{Plant("databaseword")}@db/shop"),
                    ["pull"] = Encoding.UTF8.GetBytes($$"""{"auth":"{{Base64("me:" + Plant("pullword"))}}"}"""),
                },
            }
        );
        var map = api.Seed(
            new ConfigMap
            {
                Metadata = new() { Namespace = "default", Name = "app" },
                Data = new() { ["app.ini"] = $"a=1\nlicence={Plant("mapword")}\n" },
            }
        );
        var container = new Container
        {
            Name = "c",
            Image = "example/shop:1",
            Command = [Plant("commandword")],
            Args = [$"--login={Plant("argumentword")}"],
            Env = [new() { Name = "A", Value = Plant("environmentword") }],
        };
        var pod = api.Seed(
            new Pod
            {
                Metadata = new()
                {
                    Namespace = "default",
                    Name = "shop",
                    Annotations = new() { ["name"] = Plant("noteword") },
                },
                Spec = new() { Containers = [container] },
                Status = new() { Message = string.Join(' ', _planted) },
            }
        );
        if (node is not null)
        {
            var key = CheckpointKey.Of(node.Pki.PathOf(PkiDirectory.PodSecretsKey));
            var plain = new CheckpointStore($"{node.Data.Kubelet}/checkpoints");
            plain.Save("pods/1.json", ModelJson.ToUtf8(pod));
            plain.Save("objects/configmaps/default/app.json", ModelJson.ToUtf8(map));
            new CheckpointStore($"{node.Data.Kubelet}/sealed-checkpoints", key).Save(
                "objects/secrets/default/db.json",
                ModelJson.ToUtf8(secret)
            );
        }
    }
}
