using Trireme.Api.Volumes;
using Trireme.EndToEnd.Pages;
using Trireme.TestKit.Csi;

namespace Trireme.EndToEnd;

/// <summary>A CSI driver on a machine of the lab: the kubelet, the controller and the scheduler do their parts with the rights that they have.</summary>
public class StorageTests(LabFixture lab)
{
    private const string Machine = "server-2";

    // The kubelet's own folder, as a driver's pod asks for it: it starts only where that is there and its mounts are shared.
    private const string Objects = """
        {"apiVersion":"v1","kind":"List","items":[
          {"apiVersion":"v1","kind":"Secret","metadata":{"name":"csi"},"stringData":{"key":"open"}},
          {"apiVersion":"storage.k8s.io/v1","kind":"CSIDriver","metadata":{"name":"test.trireme.dev"},"spec":{"tokenRequests":[{"audience":"vault"}]}},
          {"apiVersion":"v1","kind":"PersistentVolume","metadata":{"name":"csi"},"spec":{"accessModes":["ReadWriteOnce"],"capacity":{"storage":"1Gi"},"storageClassName":"",
            "mountOptions":["nodev","noexec","nosuid"],
            "claimRef":{"namespace":"default","name":"csi"},"csi":{"driver":"test.trireme.dev","volumeHandle":"disk","nodeStageSecretRef":{"namespace":"default","name":"csi"}},
            "nodeAffinity":{"required":{"nodeSelectorTerms":[{"matchExpressions":[{"key":"kubernetes.io/hostname","operator":"In","values":["server-2"]}]}]}}}},
          {"apiVersion":"v1","kind":"PersistentVolumeClaim","metadata":{"name":"csi"},"spec":{"accessModes":["ReadWriteOnce"],"storageClassName":"","resources":{"requests":{"storage":"1Gi"}}}},
          {"apiVersion":"v1","kind":"Pod","metadata":{"name":"csi"},"spec":{"terminationGracePeriodSeconds":1,
            "volumes":[{"name":"data","persistentVolumeClaim":{"claimName":"csi"}},{"name":"plugins","hostPath":{"path":"/var/lib/kubelet/plugins","type":"Directory"}}],
            "containers":[{"name":"c","image":"localhost/trireme:dev","args":["demo"],"securityContext":{"privileged":true},
              "volumeMounts":[{"name":"data","mountPath":"/data"},{"name":"plugins","mountPath":"/plugins","mountPropagation":"Bidirectional"}]}]}}]}
        """;

    [Fact]
    public async Task A_volume_of_a_driver_is_attached_and_mounted_for_its_pod_and_taken_away_after_it()
    {
        var files = (await Attacks.LabMachineFiles.AllAsync()).Single(m => m.Name == Machine);
        await using var driver = new TestDriver(files["kubelet"], machine: (await LabFaults.ProcessesAsync(Machine))["kubelet"]);
        var attachment = "volumeattachment/" + new CsiVolumeId(driver.Name, "disk").AttachmentName(Machine);
        await driver.StartAsync();
        try
        {
            await lab.AskAsync(["apply", "-n", "default", "-f", "-"], Objects);

            // In place of the driver's attacher.
            await lab.AskAsync(["wait", attachment, "--for=create", "--timeout=120s"]);
            await lab.AskAsync(["patch", attachment, "--subresource=status", "--type=merge", "-p", """{"status":{"attached":true,"attachmentMetadata":{"lun":"7"}}}"""]);
            await lab.AskAsync(["wait", "-n", "default", "pod/csi", "--for=condition=Ready", "--timeout=120s"]);

            var uid = await lab.KubectlAsync("get", "-n", "default", "pod/csi", "-o", "jsonpath={.metadata.uid}");
            var mounts = await Shell.RunAsync(
                "sh", ["-c", "grep -ls -- \"$0\" /proc/[0-9]*/mountinfo | xargs grep -hs ' /data ' | cut -d' ' -f5,6", uid.Trim()]);
            Assert.Contains("/data rw,nosuid,nodev,noexec", mounts);

            var stage = driver.Last<Kubelet.Volumes.Csi.V1.NodeStageVolumeRequest>();
            Assert.Equal(("7", "open"), (stage.PublishContext["lun"], stage.Secrets["key"]));
            await lab.AskAsync(["wait", "csinode/" + Machine, "--for=create", "--timeout=120s"]);
            Assert.Contains(Machine, await lab.AskAsync(PageCommand.Of("docs/guides/storage.md", "kubectl get csinodes").Arguments));
            Assert.Contains(driver.Name, await lab.AskAsync(PageCommand.Of("docs/guides/storage.md", "kubectl get volumeattachments").Arguments));
            Assert.Contains("ClaimName:", await lab.AskAsync([.. PageCommand.Of("docs/guides/storage.md", "kubectl describe").With("NAME", "csi").Arguments, "-n", "default"]));
            await lab.KubectlAsync("delete", "-n", "default", "pod/csi", "--timeout=120s");
            Assert.Empty(driver.Mounts);
            await lab.AskAsync(["wait", attachment, "--for=delete", "--timeout=120s"]);
        }
        finally
        {
            await Shell.TryAsync("kubectl", ["delete", "-n", "default", "--ignore-not-found", "--timeout=120s", "-f", "-"], lab.Environment, Objects);
            await driver.StopAsync();
            await LabFixture.EventuallyAsync("the driver is withdrawn", LabFaults.Deadline, async () =>
            {
                var seen = await lab.AskAsync(["get", "csinodes", "-o", "jsonpath={.items[*].spec.drivers[*].name}"]);
                return (seen.Trim().Length == 0, seen);
            });
            await lab.AskAsync(["delete", "csinode/" + Machine, "--ignore-not-found"]);
        }
    }
}
