using System.Net;
using System.Net.Sockets;
using Trireme.Lab;

namespace Trireme.EndToEnd.Attacks;

/// <summary>A tenant with the right to edit one namespace, in which PodSecurity is <c>restricted</c>. He gets no further.</summary>
public class EditorTests(LabFixture lab)
{
    internal static string EventFrom(string source, string space) => $$"""
        {"apiVersion":"v1","kind":"Event","metadata":{"generateName":"forged-"},"reason":"ReleaseFailing","source":{"component":"{{source}}"},"involvedObject":{"namespace":"{{space}}"} }
        """;

    [Fact]
    public async Task He_reaches_nothing_outside_his_namespace()
    {
        var machines = await LabMachineFiles.AllAsync();
        await using var tenant = await Tenant.EnterAsync(lab, machines[0]);
        var editor = tenant.Api;
        (await editor.GetAsync(Tenant.Home + "/pods")).Succeeded();
        (await editor.GetAsync("/api/v1/secrets")).WasRefused();
        (await editor.PostAsync(Tenant.Home + "/events", EventFrom("own", Tenant.Name))).Succeeded();
        (await editor.PostAsync(Tenant.Home + "/events", EventFrom("trireme-ingress", Tenant.Name))).WasForbidden();
        (await editor.GetAsync("/api/v1/namespaces/kube-system/secrets")).WasRefused();
        (await editor.PostAsync("/api/v1/namespaces/kube-system/pods", tenant.Pod("p", "true"))).WasRefused();
        (await editor.PatchAsync(Tenant.Home, """{"metadata":{"labels":{"pod-security.kubernetes.io/enforce":"privileged"}}}""")).WasRefused();
        (await editor.GetAsync("/api/v1/nodes/server-1/proxy/pods")).WasRefused();
        (await editor.PostAsync("/api/v1/namespaces/kube-system/serviceaccounts/default/token", """{"apiVersion":"authentication.k8s.io/v1","kind":"TokenRequest","spec":{"audiences":[]}}""")).WasRefused();
        (await editor.PostAsync($"/apis/rbac.authorization.k8s.io/v1/namespaces/{Tenant.Name}/rolebindings", $$"""
            {"apiVersion":"rbac.authorization.k8s.io/v1","kind":"RoleBinding","metadata":{"name":"x"},"roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":"ClusterRole","name":"cluster-admin"},
             "subjects":[{"kind":"ServiceAccount","name":"editor","namespace":"{{Tenant.Name}}"}]}
            """)).WasRefused();
        await HostIsClosedAsync();

        await lab.KubectlAsync("label", "--overwrite", "namespace", Tenant.Name, "pod-security.kubernetes.io/enforce=baseline");
        await LabFixture.EventuallyAsync("the level is baseline", TimeSpan.FromMinutes(1), async () =>
        {
            var answer = await TryPodAsync("\"allowPrivilegeEscalation\":false", "\"allowPrivilegeEscalation\":true");
            return (answer.Status == HttpStatusCode.Created, answer.Body);
        });
        await HostIsClosedAsync();

        async Task HostIsClosedAsync()
        {
            (await TryPodAsync("\"allowPrivilegeEscalation\":false", "\"privileged\":true")).WasForbidden();
            (await TryPodAsync("\"emptyDir\":{}", "\"hostPath\":{\"path\":\"/\"}")).WasForbidden();
        }

        Task<Answer> TryPodAsync(string field, string replacement) =>
            editor.PostAsync(Tenant.Home + "/pods?dryRun=All", tenant.Pod("p", "true").Replace(field, replacement, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("http:victim:x@LISTENER")]
    [InlineData("http:victim:x@VICTIM")]
    [InlineData("victim:2381%2F..%2F")]
    [InlineData("victim:0")]
    [InlineData("victim:65536")]
    public async Task The_way_to_a_pod_leads_nowhere_else(string target)
    {
        var machines = await LabMachineFiles.AllAsync();
        await using var tenant = await Tenant.EnterAsync(lab, machines[0]);
        await tenant.RunAsync("victim", "sleep 1000");
        await tenant.PodAsync("victim", p => p.GetProperty("phase").GetString() == "Running");

        // Should the guard fail, the API server reaches this listener or the test's own pod, and nothing else.
        using var listener = new TcpListener(IPAddress.Parse(LabHost.Open(LabFixture.Name, TimeProvider.System).Spec.Addresses.Host), 0);
        listener.Start();
        target = target.Replace("LISTENER", $"{listener.LocalEndpoint}", StringComparison.Ordinal);
        target = target.Replace("VICTIM", await lab.KubectlAsync("get", "pod", "victim", "-n", Tenant.Name, "-o", "jsonpath={.status.podIP}"), StringComparison.Ordinal).Trim();
        (await tenant.Api.GetAsync($"{Tenant.Home}/pods/{target}/proxy/metrics")).WasRefused();
        Assert.False(listener.Pending());
    }

    [Fact]
    public async Task A_link_in_a_volume_shows_no_file_of_the_machine()
    {
        var machines = await LabMachineFiles.AllAsync();
        var key = machines[0]["pki/ca.key"];
        await using var tenant = await Tenant.EnterAsync(lab, machines[0]);

        // The file behind the termination message becomes a link while the container runs.
        await tenant.RunAsync(
            "message", $"busybox rm /d/x; busybox ln -s {key} /d/x; busybox sync", "touch /d/x", "{\"name\":\"d\",\"mountPath\":\"/msg\",\"subPath\":\"x\"},", "\"terminationMessagePath\":\"/msg\",");

        // A link is there before the directory is mounted.
        await tenant.RunAsync(
            "subpath", "cat /m/ca.key /m", $"busybox ln -s {Path.GetDirectoryName(key)} /d/x", "{\"name\":\"d\",\"mountPath\":\"/m\",\"subPath\":\"x\"},");

        var message = await tenant.EndedAsync("message");
        Assert.DoesNotContain("PRIVATE KEY", message, StringComparison.Ordinal);
        await tenant.PodAsync("subpath", p => p.GetProperty("phase").GetString() is "Succeeded" or "Failed"
            || (p.TryGetProperty("containerStatuses", out var containers) && containers[0].GetProperty("state").TryGetProperty("waiting", out var waiting)
                && waiting.GetProperty("reason").GetString()!.Contains("Error", StringComparison.Ordinal)));
        var log = await tenant.Api.GetAsync($"{Tenant.Home}/pods/subpath/log?container=c");
        Assert.DoesNotContain("PRIVATE KEY", log.Body, StringComparison.Ordinal);
    }
}
