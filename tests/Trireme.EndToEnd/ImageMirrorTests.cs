using System.Net;
using Trireme.EndToEnd.Checks;
using Trireme.TestKit.Containerd;
using Trireme.TestKit.Network;

namespace Trireme.EndToEnd;

/// <summary>The registry is no single point of failure.</summary>
public class ImageMirrorTests(LabFixture lab)
{
    private const string App = "mirrored";

    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(2);

    [Fact]
    public async Task A_pod_starts_on_a_third_node_without_its_registry_and_without_the_node_that_pulled_its_image()
    {
        await LabFaults.WholeAsync();
        using var registry = CreateRegistry();
        await registry.StartAsync();
        var digest = await registry.PushAsync(App, "latest");
        var (image, source) = ($"{registry.Endpoint}/{App}:latest", LabFaults.Servers[0]);
        registry.ConfigureLabs();
        await using var pause = await AutomationPause.BeginAsync();
        try
        {
            await AllowOnlyAsync(source);
            await DeployAsync(image, replicas: 1);
            var holder = await HolderAsync(image);
            var third = LabFaults.Servers.Except([source, holder]).Single();

            registry.Stop();
            await PlantMissingCopyAsync($"{registry.Endpoint}/uncopied:latest", source);
            await LabFixture.LabAsync("stop", source, "kubelet");
            await AllowOnlyAsync(third);
            await lab.KubectlAsync("delete", "pods", "-l", $"app={App}", "--force");
            await AwaitRunningAsync(App, s_timeout);

            var running = await lab.KubectlAsync(
                "get",
                "pods",
                "-l",
                $"app={App}",
                $"--field-selector=spec.nodeName={third}",
                "-o",
                "jsonpath={..imageID}"
            );
            Assert.EndsWith("@" + digest, running, StringComparison.Ordinal);
        }
        finally
        {
            await LabFixture.LabAsync("cont", source, "kubelet");
            await CleanUpAsync();
            await LabFaults.WholeAsync();
        }
    }

    [Fact]
    public async Task A_restart_waits_for_a_slow_registry_and_runs_only_the_new_image()
    {
        await LabFaults.WholeAsync();
        using var registry = CreateRegistry();
        await registry.StartAsync();
        await registry.PushAsync("moved", "latest");
        var image = $"{registry.Endpoint}/moved:latest";
        registry.ConfigureLabs();
        try
        {
            await AllowOnlyAsync([.. LabFaults.Servers]);
            await DeployAsync(image, replicas: 3);
            var digest = await registry.PushAsync("moved", "latest");

            await registry.PauseAsync();
            await lab.KubectlAsync("rollout", "restart", $"deployment/{App}");
            await LabFixture.EventuallyAsync("the rollout waits", s_timeout, async () =>
            {
                var pending = await lab.KubectlAsync(
                    "get",
                    "pods",
                    "-l",
                    $"app={App}",
                    "--field-selector=status.phase=Pending",
                    "-o",
                    "name"
                );
                var events = await lab.KubectlAsync("get", "events", "--field-selector=reason=WaitingForRegistry");
                return (
                    pending.Trim() is { Length: > 0 } pod && events.Contains(pod, StringComparison.Ordinal),
                    events
                );
            });
            await registry.ResumeAsync();
            await lab.RolloutAsync(App, s_timeout);

            await LabFixture.EventuallyAsync("all replicas run the new image", s_timeout, async () =>
            {
                var images = await lab.KubectlAsync("get", "pods", "-l", $"app={App}", "-o", "jsonpath={..imageID}");
                return (images.Split().Count(id => id.EndsWith(digest, StringComparison.Ordinal)) == 3, images);
            });
        }
        finally
        {
            await CleanUpAsync();
        }
    }

    private Task AwaitRunningAsync(string app, TimeSpan within) =>
        LabFixture.EventuallyAsync($"the pod of {app} runs", within, async () =>
        {
            var phase = await lab.KubectlAsync("get", "pods", "-l", $"app={app}", "-o", "jsonpath={..phase}");
            return (phase.Trim() == "Running", phase);
        });

    private async Task PlantMissingCopyAsync(string image, string node)
    {
        const string Pod = "uncopied";
        var manifest = $$"""
            apiVersion: v1
            kind: Pod
            metadata: { name: {{Pod}}, labels: { app: {{Pod}} } }
            spec:
              nodeName: {{node}}
              containers: [{ name: main, image: "{{image}}" }]
            """;
        await lab.AskAsync(["apply", "-f", "-"], manifest);
        await LabFixture.EventuallyAsync("the pull fails", LabFaults.Deadline, async () =>
        {
            var reason = await lab.AskAsync([
                "get",
                "pod",
                Pod,
                "-o",
                "jsonpath={.status.containerStatuses[*].state.waiting.reason}",
            ]);
            return (reason.Trim() is "ErrImagePull" or "ImagePullBackOff", reason);
        });

        await Violation.IsFoundAsync("last seen: Pending", () => AwaitRunningAsync(Pod, TimeSpan.Zero));
        await lab.AskAsync(["delete", "pod", Pod, "--force", "--ignore-not-found"]);
    }

    private RegistryProcess CreateRegistry()
    {
        var host = IPAddress.Parse(lab.WebUrl.Host).GetAddressBytes();
        host[^1] = 254;
        return new RegistryProcess(new IPEndPoint(new IPAddress(host), FreePort.Next()));
    }

    // By a node label, because a change of the template would be a rollout.
    private async Task AllowOnlyAsync(params string[] nodes)
    {
        await lab.KubectlAsync("label", "nodes", "--all", $"{App}-");
        await lab.KubectlAsync(["label", "nodes", .. nodes, $"{App}=allowed"]);
    }

    private async Task CleanUpAsync()
    {
        await lab.KubectlAsync("delete", "deployment", App, "--ignore-not-found", "--cascade=foreground");
        await lab.KubectlAsync("label", "nodes", "--all", $"{App}-");
    }

    private async Task DeployAsync(string image, int replicas)
    {
        var manifest = $$"""
            apiVersion: apps/v1
            kind: Deployment
            metadata: { name: {{App}} }
            spec:
              replicas: {{replicas}}
              selector: { matchLabels: { app: {{App}} } }
              template:
                metadata: { labels: { app: {{App}} } }
                spec:
                  nodeSelector: { {{App}}: allowed }
                  terminationGracePeriodSeconds: 0
                  containers: [{ name: main, image: "{{image}}" }]
            """;
        await lab.AskAsync(["apply", "-f", "-"], manifest);
        await lab.RolloutAsync(App, s_timeout);
    }

    private async Task<string> HolderAsync(string image)
    {
        string? holder = null;
        await LabFixture.EventuallyAsync("the image has a copy", s_timeout, async () =>
        {
            var events = await lab.KubectlAsync("get", "events", "-A", "--field-selector=reason=ImageCopied");
            holder = LabFaults.Servers.FirstOrDefault(s =>
                events.Contains($"{image}\" has a copy on node {s}", StringComparison.Ordinal)
            );
            return (holder is not null, events);
        });
        return holder!;
    }
}
