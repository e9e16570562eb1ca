using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Controllers.Rebalancing;
using static Trireme.Controllers.Tests.Rebalancing.MovePlannerTests;

namespace Trireme.Controllers.Tests.Rebalancing;

public sealed class MovePolicyTests
{
    private const string EmptyDirAt =
        "volumes: [{name: v, emptyDir: {}}], containers: [{volumeMounts: [{name: v, mountPath: ";
    private const string NearWeb =
        "affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: "
        + "[{labelSelector: {matchLabels: {app: web}}}]}}";

    [Theory]
    [InlineData("", "", true)]
    [InlineData("trireme.dev/rebalance: 'false'", "", false)]
    [InlineData("trireme.dev/rebalance: 'Off'", "", false)]
    [InlineData("trireme.dev/failover: fence", "", false)]
    [InlineData("cluster-autoscaler.kubernetes.io/safe-to-evict: 'false'", "", false)]
    [InlineData("karpenter.sh/do-not-disrupt: 'true'", "", false)]
    [InlineData("descheduler.alpha.kubernetes.io/prefer-no-eviction: ''", "", false)]
    [InlineData("", EmptyDirAt + "/tmp}]}]", true)]
    [InlineData("", EmptyDirAt + "/tmp-uploads}]}]", false)]
    [InlineData("trireme.dev/rebalance: 'true'", EmptyDirAt + "/data}]}]", true)]
    [InlineData("trireme.dev/rebalance: 'true'", "volumes: [{persistentVolumeClaim: {claimName: c}}]", false)]
    [InlineData("", "containers: [{ports: [{containerPort: 80, hostPort: 80}]}]", false)]
    [InlineData("", "nodeName: n1", false)]
    [InlineData("", "schedulerName: other", false)]
    [InlineData("", NearWeb, false)]
    public void Only_pods_that_lose_nothing_move(string annotations, string spec, bool moves)
    {
        var pod = Parse<Pod>($"metadata:\n  annotations: {{{annotations}}}\nspec: {{{spec}}}");
        pod.Metadata.Labels = Objects.Web;
        var deployment = Objects.Deployment(2);
        deployment.Spec!.Template = new() { Metadata = pod.Metadata, Spec = pod.Spec };

        Assert.Equal(
            moves,
            (
                SurgePolicy.WhyNoSurge(deployment, new())
                ?? SurgePolicy.WhyNotRebalanced(pod, deployment, new(), [ServiceWith("http")])
            )
                is null
        );
    }

    [Theory]
    [InlineData("", "", "http", true)]
    [InlineData("", "{name: pgbouncer, containerPort: 6432}", "metrics", false)]
    [InlineData("", "", "metrics", false)]
    [InlineData("", "{name: http-metrics, containerPort: 80}", "metrics", false)]
    [InlineData("trireme.dev/rebalance: 'true'", "", "metrics", true)]
    public void A_worker_that_takes_no_requests_stays(string annotations, string port, string servicePort, bool moves)
    {
        var pod = Parse<Pod>($"metadata:\n  annotations: {{{annotations}}}\nspec:\n  containers:\n  - ports: [{port}]");
        pod.Metadata.Labels = Objects.Web;

        Assert.Equal(
            moves,
            SurgePolicy.WhyNotRebalanced(pod, Objects.Deployment(2), new(), [ServiceWith(servicePort)]) is null
        );
    }

    [Theory]
    [InlineData("strategy: {rollingUpdate: {maxSurge: 1}}", true)]
    [InlineData("strategy: {rollingUpdate: {maxSurge: 1}}\npaused: true", false)]
    [InlineData("strategy: {rollingUpdate: {maxSurge: 0%}}", false)]
    [InlineData("strategy: {type: Recreate}", false)]
    public void The_strategy_must_allow_an_extra_pod(string yaml, bool allows)
    {
        var deployment = new Deployment { Spec = Parse<DeploymentSpec>(yaml + "\ntemplate: {spec: {}}") };

        Assert.Equal(allows, SurgePolicy.WhyNoSurge(deployment, new()) is null);
    }

    [Theory]
    [InlineData("minAvailable: 2", 1, true)]
    [InlineData("minAvailable: 2", 2, false)]
    [InlineData("minAvailable: 100%", 1, false)]
    [InlineData("maxUnavailable: 0", 1, false)]
    public void A_budget_can_rule_out_moves(string yaml, int count, bool allows)
    {
        var budget = new PodDisruptionBudget { Spec = Parse<PodDisruptionBudgetSpec>(yaml), Status = new() };

        Assert.Equal(allows, PodPolicy.BudgetsAllow([.. Enumerable.Repeat(budget, count)]));
    }

    [Theory]
    [InlineData("default", true)]
    [InlineData("other", false)]
    public void Affinity_asks_for_pods_of_its_own_namespace(string podNamespace, bool isWanted)
    {
        var neighbor = Parse<Pod>($"metadata:\n  namespace: {podNamespace}\nspec:\n  {NearWeb}");

        Assert.Equal(isWanted, PodPolicy.IsWantedBy(Objects.Pod("web"), neighbor));
    }

    private static Service ServiceWith(string port) =>
        new()
        {
            Spec = new() { Selector = Objects.Web, Ports = [new() { Name = port }] },
        };
}
