using Trireme.Api.Documents;
using Trireme.Import.Reading;
using Trireme.TestKit;

namespace Trireme.Import.Tests;

public sealed class CopyTests : TwoClusters
{
    [Fact]
    public async Task Jobs_are_suspended_until_the_user_resumes_them_and_finished_ones_stay_behind()
    {
        await Source.ApplyAsync("CronJob", "nightly", "spec: {schedule: '@daily', jobTemplate: {" + JobSpec + "}}");
        await Source.ApplyAsync("Job", "running", JobSpec);
        await Source.ApplyAsync("Job", "done", JobSpec);
        await Source.EditAsync(
            "Job",
            "done",
            """
            status: {startTime: '2026-01-01T00:00:00Z',
              conditions: [{type: FailureTarget, status: 'True'}, {type: Failed, status: 'True'}]}
            """,
            "/status"
        );

        await ImportAsync();

        Assert.Null(await Target.FindAsync("Job", "done"));
        Assert.Equal("true", await Target.FieldAsync("Job", "running", "spec", "suspend"));
        Assert.Equal("true", await Target.FieldAsync("CronJob", "nightly", "spec", "suspend"));
        await Target.EditAsync("CronJob", "nightly", "spec: {suspend: false}");
        await ImportAsync();
        Assert.Equal("false", await Target.FieldAsync("CronJob", "nightly", "spec", "suspend"));
    }

    [Fact]
    public async Task Owner_references_point_at_the_copies()
    {
        await Source.ApplyAsync(
            "CustomResourceDefinition",
            "databases.example.org",
            """
            spec: {group: example.org, scope: Namespaced, names: {kind: Database, plural: databases},
              versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}
            """
        );
        await Eventually.HoldsAsync(
            async () =>
                await new ApiReader(Source.Client).FindAsync("/apis/example.org/v1/databases", Stop) is not null,
            "the definition is served"
        );
        await Source.ApplyAsync("Secret", "password", OwnedBy(await Source.ApplyAsync("Database", "orders")));
        await Source.ApplyAsync(
            "ReplicaSet",
            "web-1",
            $"{OwnedBy(await Source.ApplyAsync("Deployment", "web", Workload()))}, {Workload()}"
        );
        await Source.ApplyAsync("Secret", "orphan", OwnedBy(await Source.ApplyAsync("Database", "test")));
        Options = Options with { Exclude = ["databases/te*"] };

        AssertWarns(await ImportAsync(), "orphan", "its owner");

        var owner = Assert.Single((await Target.FindAsync("Secret", "password"))!.Metadata.OwnerReferences!);
        Assert.Equal(await Target.FieldAsync("Database", "orders", "metadata", "uid"), owner.Text("uid"));
        Assert.Null(await Target.FindAsync("ReplicaSet", "web-1"));
        Assert.Null(await Target.FindAsync("Secret", "orphan"));
    }

    [Fact]
    public async Task Claims_are_unbound_and_their_classes_keep_their_names()
    {
        await Source.ApplyAsync("StorageClass", "local-path", "provisioner: rancher.io/local-path");
        await Source.ApplyAsync("StorageClass", "fast", "provisioner: example.org/disk, reclaimPolicy: Retain");
        await Source.ApplyAsync(
            "PersistentVolumeClaim",
            "data",
            """
            metadata: {annotations: {pv.kubernetes.io/bound-by-controller: 'yes'}},
            spec: {storageClassName: fast, volumeName: pvc-1, accessModes: [ReadWriteOnce],
              resources: {requests: {storage: 1Gi}}}
            """
        );
        AssertWarns((await PlanAsync()).Report, "fast", "--storage-class");
        Options = Options with { StorageClasses = new Dictionary<string, string> { ["fast"] = "local" } };

        AssertWarns(await ImportAsync(), "data", "EMPTY");
        Options = Options with { StorageClasses = new Dictionary<string, string>() };
        await ImportAsync();

        Assert.Null(await Target.FieldAsync("PersistentVolumeClaim", "data", "spec", "volumeName"));
        Assert.Equal("trireme.dev/local", await Target.FieldAsync("StorageClass", "local-path", "provisioner"));
        Assert.Equal("trireme.dev/local", await Target.FieldAsync("StorageClass", "fast", "provisioner"));
        Assert.Equal("Retain", await Target.FieldAsync("StorageClass", "fast", "reclaimPolicy"));
    }

    [Fact]
    public async Task Ingress_nginx_is_replaced_and_its_https_redirect_is_kept()
    {
        await Source.ApplyAsync("IngressClass", "nginx", "spec: {controller: k8s.io/ingress-nginx}");
        await Source.ApplyAsync(
            "Deployment",
            "controller",
            "metadata: {labels: {app.kubernetes.io/name: ingress-nginx}}, " + Workload()
        );
        await Source.ApplyAsync(
            "Ingress",
            "site",
            """
            metadata: {annotations: {nginx.ingress.kubernetes.io/configuration-snippet: 'deny all;'}},
            spec: {ingressClassName: nginx, tls: [{hosts: [example.org]}],
              defaultBackend: {service: {name: web, port: {number: 80}}}}
            """
        );

        AssertWarns((await PlanAsync()).Report, "site", "configuration-snippet");
        await ImportAsync();
        await ImportAsync();

        Assert.Null(await Target.FindAsync("Deployment", "controller"));
        Assert.Equal(
            "trireme.dev/ingress-controller",
            await Target.FieldAsync("IngressClass", "nginx", "spec", "controller")
        );
        Assert.Equal(
            "true",
            await Target.FieldAsync(
                "Ingress",
                "site",
                "metadata",
                "annotations",
                "nginx.ingress.kubernetes.io/ssl-redirect"
            )
        );
    }

    [Fact]
    public async Task An_internal_ingress_class_keeps_an_address_of_its_own()
    {
        const string Nginx = "spec: {controller: k8s.io/ingress-nginx}";
        await Target.ApplyAsync("IngressClass", "trireme", "spec: {controller: trireme.dev/ingress-controller}");
        await Source.ApplyAsync("IngressClass", "public", Nginx);
        await Source.EditAsync(
            "IngressClass",
            "public",
            "metadata: {annotations: {ingressclass.kubernetes.io/is-default-class: 'true'}}"
        );
        await Source.ApplyAsync("IngressClass", "internal", Nginx);
        await Source.ApplyAsync(
            "Ingress",
            "wiki",
            "spec: {ingressClassName: internal, tls: [{hosts: [wiki.test]}], rules: [{host: wiki.test}]}"
        );

        var report = await ImportAsync();

        Assert.Equal(
            "shared",
            await Target.FieldAsync("IngressClass", "public", "metadata", "annotations", "trireme.dev/address")
        );
        Assert.Equal(
            "auto",
            await Target.FieldAsync("IngressClass", "internal", "metadata", "annotations", "trireme.dev/address")
        );
        AssertWarns(report, "wiki", "no secretName");
    }

    [Fact]
    public async Task Services_keep_chosen_addresses_and_ports_that_are_free()
    {
        const string Taken = "spec: {type: NodePort, clusterIP: 10.96.0.20, ports: [{port: 80, nodePort: 30020}]}";
        await Target.ApplyAsync("Service", "default/other", Taken);
        await Source.ApplyAsync("Service", "taken", Taken);
        await Source.ApplyAsync(
            "Service",
            "free",
            "spec: {type: NodePort, clusterIP: 10.96.0.21, ports: [{port: 80, nodePort: 30021}]}"
        );
        await Source.ApplyAsync("Service", "headless", "spec: {clusterIP: None}");

        var report = await ImportAsync();

        AssertWarns(report, "taken", "10.96.0.20");
        AssertWarns(report, "taken", "30020");
        var (original, copy) = (await Source.FindAsync("Service", "free"), await Target.FindAsync("Service", "free"));
        Assert.True(ApiNode.DeepEquals(original!.Spec, copy!.Spec), copy.ToString());
        Assert.Equal("None", await Target.FieldAsync("Service", "headless", "spec", "clusterIP"));
        await Source.EditAsync("Service", "taken", "spec: {selector: {app: web}}");
        Assert.Equal(ImportAction.Update, Entry(await ImportAsync(), "taken").Action);
    }

    [Fact]
    public async Task Accounts_keep_their_pull_secrets_but_not_their_tokens()
    {
        await Target.ApplyAsync("Namespace", "shop");
        await Target.ApplyAsync("ServiceAccount", "default");
        await Source.ApplyAsync("ServiceAccount", "default", "imagePullSecrets: [{name: registry}]");
        await Source.ApplyAsync(
            "Secret",
            "token",
            """
            type: kubernetes.io/service-account-token, stringData: {token: old},
            metadata: {annotations: {kubernetes.io/service-account.name: default}}
            """
        );

        await ImportAsync();

        Assert.Equal(
            """[{"name":"registry"}]""",
            await Target.FieldAsync("ServiceAccount", "default", "imagePullSecrets")
        );
        Assert.Null(await Target.FieldAsync("Secret", "token", "data"));
    }

    [Fact]
    public async Task A_webhook_that_could_block_pods_waits_for_its_own()
    {
        await Source.ApplyAsync("Service", "hook", "spec: {ports: [{port: 443}]}");
        await Source.ApplyAsync("ValidatingWebhookConfiguration", "policy", Webhook(""));
        await Source.ApplyAsync("ValidatingWebhookConfiguration", "operator", Webhook("example.org"));

        await ImportAsync("policy");
        Assert.Null(await Target.FindAsync("ValidatingWebhookConfiguration", "policy"));
        Assert.NotNull(await Target.FindAsync("ValidatingWebhookConfiguration", "operator"));
        await Target.ApplyAsync(
            "EndpointSlice",
            "hook-1",
            """
            metadata: {labels: {kubernetes.io/service-name: hook}},
            addressType: IPv4, endpoints: [{addresses: [192.0.2.1]}]
            """
        );

        Assert.Equal(ImportAction.Create, Entry(await ImportAsync(), "policy").Action);
    }

    [Fact]
    public async Task The_distribution_stays_behind_but_not_what_users_added_to_it()
    {
        await Source.ApplyAsync("ConfigMap", "kube-system/kubeadm-config");
        await Source.ApplyAsync("Secret", "kube-system/one.node-password.k3s");
        await Source.ApplyAsync("ClusterRole", "k3s-cloud-controller-manager", Addon("ccm"));
        await Source.ApplyAsync("DaemonSet", "kube-system/kube-vip", Workload());
        await Source.ApplyAsync("Namespace", "metallb-system");
        await Source.ApplyAsync("DaemonSet", "metallb-system/speaker", Workload());
        await Source.ApplyAsync("ConfigMap", "kube-system/coredns-custom", Addon("my-dns"));
        await Source.ApplyAsync("ConfigMap", "coredns");

        var report = await ImportAsync();

        Assert.Equal(["coredns", "coredns-custom", "shop"], Created(report));
        AssertWarns(report, "kube-vip", "--namespace kube-system");
        Options = Options with { Namespaces = ["kube-system"] };
        Assert.Equal(["kube-vip"], Created(await ImportAsync()));
    }

    [Fact]
    public async Task A_namespace_brings_only_the_roles_that_it_uses()
    {
        await Source.ApplyAsync("ClusterRole", "used");
        await Source.ApplyAsync("ClusterRole", "unused");
        await Source.ApplyAsync(
            "RoleBinding",
            "kube-system/binding",
            """
            roleRef: {kind: ClusterRole, name: used}, subjects: [{kind: ServiceAccount, name: web, namespace: shop}]
            """
        );
        Options = Options with { Namespaces = ["shop"] };

        Assert.Equal(["binding", "shop", "used"], Created(await ImportAsync()));
    }

    [Fact]
    public async Task The_plan_reports_pods_that_would_not_start()
    {
        await Target.ApplyAsync("Node", "one");
        await Source.ApplyAsync(
            "Deployment",
            "web",
            Workload(
                """
                nodeSelector: {disk: ssd}, runtimeClassName: nvidia, volumes: [{name: a, gcePersistentDisk: {pdName: a}}],
                containers: [{name: main, image: web, resources: {limits: {example.org/gpu: 1}}}]
                """
            )
        );

        var report = (await PlanAsync()).Report;

        Assert.All(["node selector", "RuntimeClass nvidia", "mount gcePersistentDisk", "example.org/gpu"], text =>
            AssertWarns(report, "web", text)
        );
    }

    private static IEnumerable<string> Created(ImportReport report) =>
        report
            .Objects.Where(item => item.Action == ImportAction.Create)
            .Select(item => item.Name)
            .Order(StringComparer.Ordinal);

    private static string OwnedBy(ApiDocument owner) =>
        $$"""
            metadata: {ownerReferences: [{apiVersion: {{owner.ApiVersion}}, kind: {{owner.Kind}},
              name: {{owner.Metadata.Name}}, uid: {{owner.Metadata.Uid}}, controller: true}]}
            """;

    private static string Addon(string name) =>
        $$"""
            metadata: {annotations: {objectset.rio.cattle.io/owner-name: {{name}},
              objectset.rio.cattle.io/owner-gvk: 'k3s.cattle.io/v1, Kind=Addon'} }
            """;

    private static string Webhook(string group) =>
        $$"""
            webhooks: [{name: hook.example.org, sideEffects: None, admissionReviewVersions: [v1],
              clientConfig: {service: {namespace: shop, name: hook} },
              rules: [{apiGroups: ['{{group}}'], apiVersions: [v1], resources: [pods], operations: [CREATE]}]}]
            """;
}
