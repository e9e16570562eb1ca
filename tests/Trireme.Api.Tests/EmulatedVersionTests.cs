using Trireme.Api.Defaulting;
using Trireme.Api.Documents;
using Trireme.Api.Patch;
using Trireme.Api.Schema;
using Trireme.Api.Validation;

namespace Trireme.Api.Tests;

/// <summary>Each example is tried in all versions: it is dropped or refused before the minor that it names, and taken from there on.</summary>
public sealed class EmulatedVersionTests
{
    private const string Plain = "containers: [{name: c, image: i}]";
    private const string Restarts = "restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [1]}}]";
    private const string Job = "{spec: {suspend: true, template: {spec: {restartPolicy: Never, " + Plain + "}}}";

    [Fact]
    public void The_servers_own_version_is_the_default_and_changes_no_resource()
    {
        Assert.Equal(default, EmulatedVersion.Parse(ProductVersion.KubernetesMinor));
        Assert.Same(BuiltInResources.All, default(EmulatedVersion).Of(BuiltInResources.All));
    }

    [Theory]
    [InlineData("1.32")]
    [InlineData("1.37")]
    [InlineData("1.33.4")]
    [InlineData("")]
    public void Others_are_refused_with_those_that_there_are(string text) =>
        Assert.Equal($"emulation version \"{text}\" is not one of 1.33, 1.34, 1.35, 1.36", Assert.Throws<FormatException>(() => EmulatedVersion.Parse(text)).Message);

    [Theory]
    [InlineData(34, "Pod", "{spec: {resources: {limits: {cpu: 7}}}}", "limits")]
    [InlineData(34, "Pod", "{spec: {resourceClaims: [{name: later}], containers: [{resources: {claims: [{name: later}]}}]}}", "later")]
    [InlineData(34, "Pod", "{status: {observedGeneration: 1, conditions: [{observedGeneration: 1}]}}", "observedGeneration")]
    [InlineData(34, "PersistentVolumeClaim", "{spec: {volumeAttributesClassName: later}}", "later")]
    [InlineData(34, "EndpointSlice", "{endpoints: [{hints: {forNodes: [{name: later}]}}]}", "later")]
    [InlineData(35, "CronJob", "{spec: {jobTemplate: {spec: {template: {spec: {hostnameOverride: later}}}}}}", "later")]
    [InlineData(35, "Deployment", "{spec: {template: {spec: {volumes: [{name: v, image: {reference: r}}], initContainers: [{volumeMounts: [{name: v}]}]}}}}", "volume")]
    [InlineData(35, "Pod", "{spec: {containers: [{restartPolicy: Always, " + Restarts + "}], initContainers: [{restartPolicy: Never}]}}", "restartPolicy")]
    [InlineData(35, "Deployment", "{status: {terminatingReplicas: 1}}", "terminating")]
    [InlineData(36, "Node", "{status: {declaredFeatures: [later]}}", "later")]
    [InlineData(33, "Pod", "{spec: {initContainers: [{restartPolicy: Always}]}}", "restartPolicy")]
    [InlineData(33, "Pod", "{spec: {volumes: [{name: v, image: {}}, {name: w}], containers: [{volumeMounts: [{name: v}, {name: w, mountPath: older}]}]}}", "older")]
    public void Fields_are_dropped(int since, string kind, string yaml, string sign) => Assert.All(
        EmulatedVersion.All, version => Assert.Equal(version.Minor >= since, Read(Resource(kind, version), YamlDocuments.Parse(yaml), withDefaults: false).Root.ToString().Contains(sign)));

    [Theory]
    [InlineData(34, "Service", "{spec: {ports: [{port: 1}], trafficDistribution: PreferSameNode}}", "supported values: \"PreferClose\"")]
    [InlineData(36, "Service", "{metadata: {name: 1st}, spec: {ports: [{port: 1}]}}", "DNS-1035")]
    [InlineData(36, "Ingress", "{spec: {defaultBackend: {service: {name: 1st, port: {number: 1}}}}}", "DNS-1035")]
    [InlineData(35, "Pod", "{spec: {volumes: [{name: v, emptyDir: {}}], containers: [{name: c, image: i, env: [{name: A, valueFrom: {fileKeyRef: {volumeName: v, path: p, key: k}}}]}]}}", "one of")]
    public void Objects_are_refused(int since, string kind, string yaml, string words) => AssertRefusedBefore(since, words, version => Errors(kind, version, yaml));

    [Theory]
    [InlineData("containers: [{name: c, image: i, restartPolicy: Never, restartPolicyRules: [{action: RestartAllContainers, exitCodes: {operator: In, values: [1]}}]}]", "supported values")]
    [InlineData(Plain + ", initContainers: [{name: s, image: i, restartPolicy: Always, " + Restarts + "}]", "not allowed for init containers with restart policy Always")]
    public void Later_rules_of_restart_are_refused_where_rules_are_kept_at_all(string spec, string words)
    {
        Assert.Contains(words, Assert.Single(Errors("Pod", EmulatedVersion.Parse("1.35"), $"{{spec: {{{spec}}}}}")).Body);
        Assert.Empty(Errors("Pod", default, $"{{spec: {{{spec}}}}}"));
    }

    [Theory]
    [InlineData(35, "CSINode", null, "{spec: {drivers: [{name: d, nodeID: i}]}}", "{spec: {drivers: [{name: d, nodeID: i, allocatable: {count: 1}}]}}", "immutable")]
    [InlineData(33, "Job", null, Job + "}", "{spec: {template: {spec: {nodeSelector: {a: b}}}}}", "")]
    [InlineData(36, "Job", null, Job + "}", "{spec: {template: {spec: {containers: [{name: c, image: i, resources: {limits: {cpu: 1}}}]}}}}", "immutable")]
    [InlineData(
        36, "Job", null, Job + ", status: {startTime: '2026-01-01T00:00:00Z', conditions: [{type: Suspended, status: 'True'}]}}", "{spec: {template: {spec: {nodeSelector: {a: b}}}}}", "immutable")]
    [InlineData(
        36, "Pod", "resize", "{spec: {" + Plain + ", initContainers: [{name: s, image: i}]}}", "{spec: {initContainers: [{name: s, image: i, resources: {requests: {cpu: 1}}}]}}", "non-sidecar")]
    public void Changes_are_refused(int since, string kind, string? subresource, string yaml, string patch, string words) =>
        AssertRefusedBefore(since, words, version => ErrorsOfChange(Resource(kind, version), subresource, yaml, patch));

    [Fact]
    public void A_pod_with_resources_of_its_own_is_not_resized()
    {
        var (pod, patch) = ("{spec: {resources: {requests: {cpu: 1}}, " + Plain + "}}", "{spec: {resources: {requests: {cpu: 2}}}}");
        Assert.Contains("pod-level resources", Assert.Single(ErrorsOfChange(Resource("Pod", EmulatedVersion.Parse("1.35")), "resize", pod, patch)).Body);
        Assert.Empty(ErrorsOfChange(Resource("Pod", default), "resize", pod, patch));
    }

    [Theory]
    [InlineData(33, "[2, 1].isSorted()")]
    [InlineData(34, "isSemver('1.0.0')")]
    [InlineData(35, "[2, 1].sort()[0] == 1")]
    [InlineData(35, "[2, 1].sortBy(n, n)[0] == 1")]
    [InlineData(35, "lists.range(2)[0] == 0")]
    public void Functions_are_unknown(int since, string expression)
    {
        (string Kind, string Yaml)[] users =
        [
            ("CustomResourceDefinition", """
                metadata: {name: as.example.org}
                spec:
                  group: example.org
                  scope: Cluster
                  names: {kind: A, plural: as}
                  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-validations: [{rule: "#"}]}}}]
                """),
            ("ValidatingAdmissionPolicy", """
                spec: {matchConstraints: {resourceRules: [{apiGroups: [''], apiVersions: [v1], resources: [pods], operations: [CREATE]}]}, validations: [{expression: "#"}]}
                """),
            ("ValidatingWebhookConfiguration", """
                webhooks: [{name: a.example.org, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {url: 'https://a'}, matchConditions: [{name: a, expression: "#"}]}]
                """),
        ];
        Assert.All(users, user => AssertRefusedBefore(since, "undeclared reference", version => Errors(user.Kind, version, user.Yaml.Replace("#", expression))));
    }

    [Theory]
    [InlineData(34, "Service", "{spec: {trafficDistribution: PreferClose}}")]
    [InlineData(35, "CSIDriver", "{spec: {tokenRequests: [{audience: a}]}}")]
    public void No_warning_advises_what_came_later(int since, string kind, string yaml) => Assert.All(EmulatedVersion.All, version =>
    {
        var warnings = new List<string>();
        ObjectWarnings.Report(Read(Resource(kind, version), YamlDocuments.Parse(yaml)), null, Resource(kind, version), warnings.Add);
        Assert.Equal(version.Minor >= since, warnings.Count > 0);
    });

    private static void AssertRefusedBefore(int since, string words, Func<EmulatedVersion, IReadOnlyList<FieldError>> errors)
    {
        Assert.All(EmulatedVersion.All.Where(version => version.Minor < since), version => Assert.Contains(words, Assert.Single(errors(version)).Body));
        Assert.All(EmulatedVersion.All.Where(version => version.Minor >= since), version => Assert.Empty(errors(version)));
    }

    private static IReadOnlyList<FieldError> Errors(string kind, EmulatedVersion version, string yaml) =>
        ObjectValidator.ValidateCreate(Read(Resource(kind, version), YamlDocuments.Parse(yaml)), Resource(kind, version));

    private static IReadOnlyList<FieldError> ErrorsOfChange(ResourceDefinition resource, string? subresource, string yaml, string patch)
    {
        var old = Read(resource, YamlDocuments.Parse(yaml));
        var now = Read(resource, new((ApiObject)MergePatch.Apply(old.Clone().Root, YamlDocuments.Parse(patch).Root)));
        return ObjectValidator.ValidateUpdate(now, old, resource, subresource);
    }

    private static ResourceDefinition Resource(string kind, EmulatedVersion version) => version.Of(BuiltInResources.All).Single(resource => resource.Kind == kind);

    private static ApiDocument Read(ResourceDefinition resource, ApiDocument document, bool withDefaults = true)
    {
        document.Metadata.Name ??= "a";
        document.Metadata.Namespace = resource.Namespaced ? "default" : null;
        Assert.Null(ObjectDecoder.Decode(document, resource).Error);
        Assert.True(!withDefaults || ObjectDefaults.Apply(document, resource));
        return document;
    }
}
