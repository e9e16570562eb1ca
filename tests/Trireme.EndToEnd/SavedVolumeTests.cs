using Trireme.TestKit;
using Trireme.TestKit.Containerd;

namespace Trireme.EndToEnd;

/// <summary>Volume objects that are created again from saved manifests, as after a rebuild of the cluster.</summary>
public class SavedVolumeTests(LabFixture lab)
{
    private const string Timeout = "--timeout=180s";

    private const string Claim = """
        apiVersion: v1
        kind: PersistentVolumeClaim
        metadata: { name: saved }
        spec: { accessModes: [ReadWriteOnce], storageClassName: local, resources: { requests: { storage: 1Mi } } }
        """;

    private const string Pod = """
        apiVersion: v1
        kind: Pod
        metadata: { name: saved }
        spec:
          terminationGracePeriodSeconds: 1
          volumes: [{ name: data, persistentVolumeClaim: { claimName: saved } }]
          containers:
          - name: main
            image: localhost/saved-volume:1
            command: [/bin/busybox, sleep, "3600"]
            volumeMounts: [{ name: data, mountPath: /data }]
        """;

    [Fact]
    public async Task A_pod_reads_the_old_data_after_the_command_in_the_event_is_run()
    {
        await LabFaults.WholeAsync();
        using var directory = new TempDirectory();
        BusyboxImage.Write(directory["image.tar"], "localhost/saved-volume:1", "sh");
        await LabFixture.LabAsync("load", directory["image.tar"]);
        try
        {
            await lab.AskAsync(["apply", "-f", "-"], Claim);
            await RunInPodAsync("echo survived > /data/file");
            var volume =
                "pv/" + (await lab.KubectlAsync("get", "pvc/saved", "-o", "jsonpath={.spec.volumeName}")).Trim();
            var manifests = await lab.KubectlAsync("get", volume, "pvc/saved", "-o", "yaml");
            await lab.KubectlAsync("patch", volume, "-p", """{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}""");
            await lab.KubectlAsync("delete", "pod/saved", "pvc/saved", volume, Timeout);

            await lab.AskAsync(["create", "-f", "-"], manifests);
            await Shell.RunAsync("sh", ["-c", await AdvisedCommandAsync()], lab.Environment);

            Assert.Equal("survived", (await RunInPodAsync("busybox cat /data/file")).Trim());
            await lab.KubectlAsync("delete", "pod/saved", "pvc/saved", Timeout);
            await lab.KubectlAsync("wait", volume, "--for=delete", Timeout);
        }
        finally
        {
            await lab.KubectlAsync("delete", "pod/saved", "pvc/saved", "--ignore-not-found", Timeout);
        }
    }

    private async Task<string> RunInPodAsync(string script)
    {
        await lab.AskAsync(["apply", "-f", "-"], Pod);
        await lab.KubectlAsync("wait", "pod/saved", "--for=condition=Ready", Timeout);
        return await lab.KubectlAsync("exec", "saved", "--", "/bin/busybox", "sh", "-c", script);
    }

    private async Task<string> AdvisedCommandAsync()
    {
        const string Selector = "--field-selector=reason=VolumeDataKept,involvedObject.name=saved";
        var messages = "";
        await LabFixture.EventuallyAsync("the claim has advice", TimeSpan.FromMinutes(2), async () =>
        {
            messages = await lab.KubectlAsync("get", "events", Selector, "-o", "jsonpath={.items[*].message}");
            return (messages.Contains("run: ", StringComparison.Ordinal), messages);
        });
        return messages.Split("run: ")[^1];
    }
}
