using Trireme.EndToEnd.Pages;

namespace Trireme.EndToEnd;

public class DeletionProtectionTests(LabFixture lab)
{
    private const string Shop = "protected-shop";
    private const string Lift = "trireme.dev/deletion-protection-";
    private const string Timeout = "--timeout=180s";

    [Fact]
    public async Task A_claim_and_its_namespace_stay_until_the_annotation_is_removed()
    {
        await LabFaults.WholeAsync();
        await lab.KubectlAsync("create", "namespace", Shop);
        var owner = await lab.KubectlAsync("create", "configmap", "owner", "-n", Shop, "-o=jsonpath={.metadata.uid}");
        var claim = $$"""
            apiVersion: v1
            kind: PersistentVolumeClaim
            metadata:
              name: orders
              ownerReferences: [{ apiVersion: v1, kind: ConfigMap, name: owner, uid: {{owner.Trim()}} }]
            spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
            """;
        await lab.AskAsync(["apply", "-n", Shop, "-f", "-"], claim);

        var protectClaim = PageCommand.Of("docs/guides/undelete.md", "kubectl annotate pvc");
        await lab.AskAsync(protectClaim.With("shop", Shop).Arguments);
        await lab.KubectlAsync("delete", "configmap", "owner", "-n", Shop);
        await AssertRefusedAsync("it has the protected claim orders", "namespace", Shop);
        await AssertRefusedAsync("it is protected", "pvc", "--all", "-n", Shop, "--force");

        // The garbage collector finishes what it was refused.
        await lab.KubectlAsync("annotate", "pvc", "orders", "-n", Shop, Lift);
        await lab.KubectlAsync("wait", "pvc/orders", "-n", Shop, "--for=delete", Timeout);

        var protectNamespace = PageCommand.Of("docs/guides/undelete.md", "kubectl annotate namespace");
        await lab.AskAsync(protectNamespace.With("shop", Shop).Arguments);
        await AssertRefusedAsync("it is protected", "namespace", Shop);
        await lab.KubectlAsync("annotate", "namespace", Shop, Lift);
        await lab.KubectlAsync("delete", "namespace", Shop, Timeout);
    }

    private async Task AssertRefusedAsync(string reason, params string[] target)
    {
        var result = await Shell.TryAsync("kubectl", ["delete", .. target, Timeout], lab.Environment);
        Assert.Equal(1, result.ExitCode);
        Assert.Contains(reason, result.Errors, StringComparison.Ordinal);
    }
}
