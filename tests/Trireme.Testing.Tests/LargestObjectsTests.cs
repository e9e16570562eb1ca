using System.Net;
using System.Reflection;
using System.Text;
using System.Text.Json.Nodes;
using k8s;
using k8s.Models;
using Trireme.Api;
using static Trireme.Testing.Tests.Objects;

namespace Trireme.Testing.Tests;

/// <summary>One namespace fills field after field as far as the API allows, and another one does not notice.</summary>
public sealed class LargestObjectsTests
{
    private const string Template = """
        {"metadata": {"labels": {"app": "a", "other": "x"}, "annotations": {"note": "x"}},
         "spec": {"restartPolicy": "RESTART", "schedulerName": "default-scheduler",
          "tolerations": [{"key": "k", "value": "v"}], "volumes": [{"name": "v", "configMap": {"name": "c"}}],
          "containers": [{"name": "c", "image": "i", "command": ["x"], "env": [{"name": "E", "value": "x"}],
           "envFrom": [{"secretRef": {"name": "s"}}], "readinessProbe": {"httpGet": {"port": 80, "path": "/"}},
           "volumeMounts": [{"name": "v", "mountPath": "/v"}]}]}}
        """;

    private static readonly int[] s_sizes = [1_000_000, 250_000, 32_000, 1000, 253, 63];
    private static readonly string[] s_units = ["-", "a", "0", " ", "a.", "a=", "/", "\""];

    private static readonly (string Path, string Json)[] s_kinds =
    [
        ("apis/apps/v1/deployments", Workload("\"selector\": {\"matchLabels\": {\"app\": \"a\"}}", "Always")),
        ("apis/batch/v1/jobs", Workload("\"backoffLimit\": 1", "Never")),
        (
            "api/v1/services",
            """{"spec": {"type": "LoadBalancer", "selector": {"app": "a"}, "ports": [{"name": "p", "port": 80, "appProtocol": "x"}]}}"""
        ),
        (
            "api/v1/persistentvolumeclaims",
            """{"spec": {"accessModes": ["ReadWriteOnce"], "volumeName": "v", "resources": {"requests": {"storage": "1"}}}}"""
        ),
        (
            "apis/networking.k8s.io/v1/ingresses",
            """
            {"spec": {"tls": [{"secretName": "s"}], "rules": [{"host": "h", "http": {"paths": [
             {"path": "/", "pathType": "ImplementationSpecific", "backend": {"service": {"name": "s", "port": {"name": "p"}}}}]}}]}}
            """
        ),
        (
            "apis/autoscaling/v2/horizontalpodautoscalers",
            """{"spec": {"maxReplicas": 2, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "o0"}}}"""
        ),
        (
            "api/v1/events",
            """
            {"type": "Warning", "reason": "Failed", "message": "x", "source": {"component": "c", "host": "h"},
             "involvedObject": {"kind": "Deployment", "namespace": "greedy", "name": "o0", "uid": "u", "fieldPath": "f"}}
            """
        ),
        ("api/v1/configmaps", """{"data": {"key": "x"}}"""),
    ];

    private readonly Random _random = new(1);
    private int _created;

    [Fact]
    public async Task A_rollout_and_a_failover_proceed_beside_the_largest_legal_objects()
    {
        await using var cluster = await TestCluster.StartAsync(new() { Nodes = 3, RecordsTimeline = true }, Stop);
        await cluster.ApplyAsync("{apiVersion: v1, kind: Namespace, metadata: {name: greedy}}", Stop);
        await ReleaseAsync(cluster, "first");

        var sizes = new List<int>();
        foreach (var (path, json) in s_kinds)
        {
            Assert.True(await TryCreateAsync(cluster, path, JsonNode.Parse(json)!), json);
            foreach (var fill in FieldsOf(json).Concat(AnnotationsOf(path, json)))
            {
                sizes.Add(await CreateLargestAsync(cluster, path, fill));
            }
        }

        Assert.InRange(sizes.Count(size => size >= 250_000), 50, int.MaxValue);

        // A full run costs a quadratic parser 64 times as much as a mixed one. Events are cheap to try it with.
        sizes.Clear();
        foreach (var kind in (string[])["Deployment", "Ingress", "Node"])
        {
            foreach (var unit in s_units)
            {
                sizes.Add(await CreateLargestAsync(cluster, "api/v1/events", text => Warning(kind, unit, text.Length)));
            }
        }

        Assert.Equal(s_sizes[0], sizes[0]);
        var node = (await ReleaseAsync(cluster, "second")).Spec.NodeName;
        await cluster.ApplyAsync(
            $$"""{apiVersion: v1, kind: Node, metadata: {name: {{node}}, annotations: {trireme.dev/powered-off: 'true'} } }""",
            Stop
        );
        cluster.Clock.Advance(TimeSpan.FromMinutes(7));
        await UntilAsync("the pod runs on another node", async () =>
            (await RunningAsync(cluster)).Exists(pod => pod.Spec.NodeName != node)
        );
    }

    private static string Workload(string field, string restart) =>
        $$"""{"spec": { {{field}}, "template": {{Template.Replace("RESTART", restart, StringComparison.Ordinal)}} } }""";

    private static JsonObject Warning(string kind, string unit, int size) =>
        new()
        {
            ["type"] = "Warning",
            ["reason"] = "Failed",
            ["message"] = new StringBuilder().Insert(0, unit, size / unit.Length).ToString(),
            ["involvedObject"] = new JsonObject
            {
                ["kind"] = kind,
                ["namespace"] = "greedy",
                ["name"] = "o0",
            },
        };

    private static List<JsonNode> LeavesOf(JsonNode node) =>
        node switch
        {
            JsonObject map => [.. map.SelectMany(pair => LeavesOf(pair.Value!))],
            JsonArray list => [.. list.SelectMany(item => LeavesOf(item!))],
            _ => node.GetValueKind() == System.Text.Json.JsonValueKind.String ? [node] : [],
        };

    private static IEnumerable<Func<string, JsonNode>> FieldsOf(string json) =>
        Enumerable
            .Range(0, LeavesOf(JsonNode.Parse(json)!).Count)
            .Select<int, Func<string, JsonNode>>(index =>
                text =>
                {
                    var root = JsonNode.Parse(json)!;
                    LeavesOf(root)[index].ReplaceWith(text);
                    return root;
                }
            );

    // Each of Trireme's own names, where its readers look: on a Deployment and its pods, a Service and a claim.
    private static IEnumerable<Func<string, JsonNode>> AnnotationsOf(string path, string json) =>
        typeof(FailoverAnnotations)
            .Assembly.GetExportedTypes()
            .Where(type =>
                path.Split('/')[^1] switch
                {
                    "deployments" => type.Namespace is "Trireme.Api" or "Trireme.Api.Pods",
                    "services" => type.Namespace == "Trireme.Api.Balancers",
                    "persistentvolumeclaims" => type.Namespace == "Trireme.Api.Volumes",
                    _ => false,
                }
            )
            .SelectMany(type => type.GetFields(BindingFlags.Public | BindingFlags.Static))
            .Where(field => field.IsLiteral)
            .Select(field => field.GetRawConstantValue())
            .OfType<string>()
            .Where(name => name.StartsWith("trireme.dev/", StringComparison.Ordinal) && !name.EndsWith('-'))
            .Select<string, Func<string, JsonNode>>(name =>
                text =>
                {
                    var root = JsonNode.Parse(json)!;
                    root["metadata"] = new JsonObject { ["annotations"] = new JsonObject { [name] = text } };
                    root["spec"]!["template"]?["metadata"]!["annotations"]![name] = text;
                    return root;
                }
            );

    private static async Task<List<V1Pod>> RunningAsync(TestCluster cluster) =>
        [
            .. (await cluster.Client.CoreV1.ListNamespacedPodAsync("default", cancellationToken: Stop)).Items.Where(
                pod => pod.Status.Phase == "Running" && pod.DeletionTimestamp() is null
            ),
        ];

    private static async Task<V1Pod> ReleaseAsync(TestCluster cluster, string image)
    {
        await cluster.ApplyAsync(
            $$"""
            {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {app: web} },
             template: {metadata: {labels: {app: web} }, spec: {containers: [{name: web, image: {{image}} }] } } } }
            """,
            Stop
        );
        List<V1Pod> pods = [];
        await UntilAsync($"only the {image} release runs", async () =>
            (pods = await RunningAsync(cluster)) is [var pod] && pod.Spec.Containers[0].Image == image
        );
        return pods[0];
    }

    private async Task<int> CreateLargestAsync(TestCluster cluster, string path, Func<string, JsonNode> fill)
    {
        foreach (var size in s_sizes)
        {
            if (await TryCreateAsync(cluster, path, fill(size > 1000 ? Runs(size) : new string('a', size))))
            {
                return size;
            }
        }

        return 0;
    }

    // Long runs of one unit are what makes a careless parser quadratic.
    private string Runs(int size)
    {
        var units = s_units.ToArray();
        _random.Shuffle(units);
        var runs = units.SelectMany(unit => Enumerable.Repeat(unit, (size - 2) / units.Length / unit.Length));
        return $"/{string.Concat(runs)}a";
    }

    private async Task<bool> TryCreateAsync(TestCluster cluster, string path, JsonNode body)
    {
        (body["metadata"] ??= new JsonObject())["name"] = $"o{_created++}";
        var url = new Uri(cluster.Address, path.Insert(path.LastIndexOf('/'), "/namespaces/greedy"));
        using var request = new HttpRequestMessage(HttpMethod.Post, url);
        request.Content = new StringContent(body.ToJsonString(), Encoding.UTF8, "application/json");
        if (cluster.Configuration.AccessToken is { } token)
        {
            request.Headers.Authorization = new("Bearer", token);
        }

        using var response = await ((Kubernetes)cluster.Client).HttpClient.SendAsync(request, Stop);
        Assert.True(response.StatusCode < HttpStatusCode.InternalServerError, $"{path}: {response.StatusCode}");
        return response.IsSuccessStatusCode;
    }
}
