using BenchmarkDotNet.Attributes;

namespace Trireme.Bench;

/// <summary>The write path up to the store, by dry runs of a small Deployment.</summary>
[MemoryDiagnoser]
public class WriteBenchmark
{
    private const string Deployments = "/apis/apps/v1/namespaces/default/deployments";

    private const string Deployment = """
        {"apiVersion":"apps/v1","kind":"Deployment","metadata":{"generateName":"d"},"spec":{"selector":{"matchLabels":{"app":"web"}},"template":{"metadata":{"labels":{"app":"web"}},
         "spec":{"containers":[{"name":"c","image":"web:1","ports":[{"containerPort":80}],"env":[{"name":"A","value":"1"}],"resources":{"limits":{"memory":"1Gi"}}}]}}}}
        """;

    private RegistryBench _bench = null!;

    /// <summary>ValidatingAdmissionPolicies that judge each write.</summary>
    [Params(0, 20)]
    public int Policies { get; set; }

    /// <summary>Makes them, and the Deployment that is changed.</summary>
    [GlobalSetup]
    public async Task SetupAsync()
    {
        const string Path = "/apis/admissionregistration.k8s.io/v1/validatingadmission";
        const string Policy = """
            spec:
              matchConstraints: {resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: ['*'], resources: [deployments]}]}
              validations: [{expression: "object.spec.template.spec.containers.all(c, has(c.resources.limits) && !c.image.endsWith(':latest'))"}]
            """;
        _bench = new RegistryBench();
        await MakeAsync("/api/v1/namespaces", "metadata: {name: default}");
        await MakeAsync(Deployments, Deployment.Replace("generateName", "name", StringComparison.Ordinal));
        for (var i = 0; i < Policies; i++)
        {
            await MakeAsync(Path + "policies", $"metadata: {{name: p{i}}}\n{Policy}");
            await MakeAsync(Path + "policybindings", $"{{metadata: {{name: p{i}}}, spec: {{policyName: p{i}, validationActions: [Deny]}}}}");
        }

        await _bench.WaitUntilCurrentAsync();

        Task MakeAsync(string path, string yaml) => _bench.SendAsync("POST", path, "", "application/yaml", yaml, Stream.Null);
    }

    /// <summary>Stops the registry.</summary>
    [GlobalCleanup]
    public async Task CleanupAsync() => await _bench.DisposeAsync();

    /// <summary>A POST.</summary>
    [Benchmark]
    public Task CreateAsync() => _bench.SendAsync("POST", Deployments, "?dryRun=All", null, Deployment, Stream.Null);

    /// <summary>A merge patch of one field.</summary>
    [Benchmark]
    public Task PatchAsync() => _bench.SendAsync("PATCH", Deployments + "/d", "?dryRun=All", "application/merge-patch+json", """{"spec":{"replicas":2}}""", Stream.Null);

    /// <summary>A server-side apply of the whole.</summary>
    [Benchmark]
    public Task ApplyAsync() => _bench.SendAsync("PATCH", Deployments + "/d", "?dryRun=All&fieldManager=b", "application/apply-patch+yaml", Deployment, Stream.Null);
}
