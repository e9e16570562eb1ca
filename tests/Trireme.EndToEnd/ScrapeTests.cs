namespace Trireme.EndToEnd;

/// <summary>Nodes are scraped as Prometheus does it from a pod: straight at their port, with the token of its service account.</summary>
public class ScrapeTests(LabFixture lab)
{
    [Fact]
    public async Task A_service_account_reads_the_metrics_of_a_node_and_nothing_else_there()
    {
        var machine = (await Attacks.LabMachineFiles.AllAsync())[0];
        await lab.AskAsync(["-n", "kube-system", "rollout", "status", "deployment/coredns", "--timeout=120s"]);
        await lab.KubectlAsync("create", "serviceaccount", "scraper");
        await lab.KubectlAsync("create", "clusterrole", "scraper", "--verb=get", "--resource=nodes/metrics");
        await lab.KubectlAsync("create", "clusterrolebinding", "scraper", "--clusterrole=scraper", "--serviceaccount=default:scraper");
        var token = (await lab.KubectlAsync("create", "token", "scraper")).Trim();

        var page = "";
        await LabFixture.EventuallyAsync("the node tells of its containers", LabFaults.Deadline, async () =>
            ((page = await GetAsync("/metrics/cadvisor", token)).Contains("container_memory_cache{container=", StringComparison.Ordinal), page));
        Assert.Distinct((await GetAsync("/metrics/resource", token)).Split('\n').Where(l => !l.StartsWith('#')).Select(l => l.Split(' ')[0]));
        Assert.StartsWith("Forbidden (user=system:serviceaccount:default:scraper", await GetAsync("/pods", token), StringComparison.Ordinal);
        Assert.Equal("Unauthorized", await GetAsync("/metrics", token[..^8]));
        await lab.KubectlAsync("delete", "serviceaccount,clusterrole,clusterrolebinding", "scraper");

        Task<string> GetAsync(string path, string bearer) =>
            Shell.RunAsync("curl", ["-sS", "--cacert", machine["pki/ca.crt"], "-H", $"Authorization: Bearer {bearer}", new Uri(machine.Port("https", 10250), path).ToString()]);
    }
}
