using System.Net;
using System.Text;
using Trireme.Api;
using Trireme.Api.Disruption;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Client;
using Trireme.Controllers.Deployments;
using Trireme.Controllers.Disruption;
using Trireme.Controllers.ReplicaSets;

namespace Trireme.Controllers.Tests.Disruption;

public sealed class DisruptionControllerTests
{
    [Fact]
    public async Task A_budget_follows_the_pods_and_the_size_of_their_deployment()
    {
        await using var harness = new ControllerHarness();
        harness.Add(c => new DeploymentController(c));
        harness.Add(c => new ReplicaSetController(c));
        harness.Add(c => new DisruptionController(c));
        harness.Kubelet = harness.ReadyKubelet;
        harness.Api.Seed(Objects.Deployment(3));
        harness.Api.Seed(Budget(unavailable: 1));
        await harness.StartAsync();

        await harness.UntilAsync(() => Status(harness) is { ExpectedPods: 3, DesiredHealthy: 2, CurrentHealthy: 3, DisruptionsAllowed: 1 });
        Assert.Equal(("True", "SufficientPods"), Allowed(harness));

        // One pod that is not ready is the one disruption.
        harness.Kubelet = null;
        harness.SetReady(harness.Api.PeekAll<Pod>()[0], false);
        await harness.UntilAsync(() => Status(harness) is { CurrentHealthy: 2, DisruptionsAllowed: 0 });
        Assert.Equal(("False", "InsufficientPods"), Allowed(harness));

        harness.Kubelet = harness.ReadyKubelet;
        await harness.ChangeAsync<Deployment>("web", larger => larger.Spec!.Replicas = 5);
        await harness.UntilAsync(() => Status(harness) is { ExpectedPods: 5, DesiredHealthy: 4, CurrentHealthy: 5, DisruptionsAllowed: 1 });
    }

    [Fact]
    public async Task A_spec_that_was_not_looked_at_yet_is_told_from_one_that_was()
    {
        await using var harness = await StartAsync(Budget(available: 1), "a", "b");
        await harness.UntilAsync(() => Status(harness) is { ObservedGeneration: 1, DisruptionsAllowed: 1 });

        var stricter = harness.Api.Peek<PodDisruptionBudget>(Objects.Ns, "web")!;
        (stricter.Spec!.MinAvailable, stricter.Metadata.Generation) = (2, 2);
        harness.Api.Seed(stricter);
        await harness.UntilAsync(() => Status(harness) is { ObservedGeneration: 2, DisruptionsAllowed: 0 });
    }

    [Fact]
    public async Task A_pod_whose_eviction_was_allowed_counts_as_gone_until_it_has_stayed_for_two_minutes()
    {
        await using var harness = await StartAsync(Budget(available: 1), "a", "b", "c");
        await harness.UntilAsync(() => Status(harness) is { DisruptionsAllowed: 2 });
        var charged = harness.Api.Peek<PodDisruptionBudget>(Objects.Ns, "web")!;
        charged.Status!.DisruptionsAllowed = 1;
        charged.Status.DisruptedPods = new() { ["a"] = harness.Time.GetUtcNow(), ["gone"] = harness.Time.GetUtcNow() };
        harness.Api.Seed(charged);

        await harness.UntilAsync(() => Status(harness) is { DisruptionsAllowed: 1, CurrentHealthy: 2, DisruptedPods.Count: 1 }, by: harness.Time.GetUtcNow().AddSeconds(1));
        await harness.StaysAsync(() => Status(harness)!.DisruptedPods?.ContainsKey("a") == true, TimeSpan.FromSeconds(110), TimeSpan.FromSeconds(5));

        await harness.UntilAsync(() => Status(harness) is { DisruptionsAllowed: 2, CurrentHealthy: 3, DisruptedPods: null }, TimeSpan.FromSeconds(1));
        await harness.UntilEventAsync(e => e is { Object: "a", Reason: "NotDeleted" });
    }

    [Fact]
    public async Task An_eviction_that_came_between_is_never_overwritten()
    {
        await using var harness = await StartAsync(Budget(available: 1), "a", "b");
        await harness.UntilAsync(() => Status(harness) is { DisruptionsAllowed: 1 });
        var raced = false;
        harness.Api.Intercept = r =>
        {
            if (r is { Resource: "poddisruptionbudgets.policy", Subresource: "status" } && !raced)
            {
                // What the eviction of b writes, a moment before the controller.
                raced = true;
                var charged = harness.Api.Peek<PodDisruptionBudget>(Objects.Ns, "web")!;
                charged.Status!.DisruptionsAllowed = 0;
                charged.Status.DisruptedPods = new() { ["b"] = harness.Time.GetUtcNow() };
                harness.Api.Seed(charged);
            }

            return null;
        };
        harness.Api.Seed(Objects.Pod("c"));

        await harness.UntilAsync(() => raced && Status(harness) is { CurrentHealthy: 2, DisruptionsAllowed: 1, DisruptedPods.Count: 1 });
    }

    [Fact]
    public async Task An_empty_selector_protects_all_pods_of_the_namespace_and_a_missing_one_none()
    {
        await using var harness = new ControllerHarness();
        harness.Add(c => new DisruptionController(c));
        harness.Api.Seed(Objects.Pod("a"));
        harness.Api.Seed(Objects.Pod("b", labels: new() { ["app"] = "other" }));
        var (all, none) = (Budget(available: 1), Budget(available: 1));
        all.Spec!.Selector = new LabelSelector();
        (none.Metadata.Name, none.Spec!.Selector) = ("none", null);
        harness.Api.Seed(all);
        harness.Api.Seed(none);
        await harness.StartAsync();

        await harness.UntilAsync(() => Status(harness) is { ExpectedPods: 2, DisruptionsAllowed: 1 });
        await harness.UntilAsync(() => Status(harness, "none") is { ExpectedPods: 0, DisruptionsAllowed: 0, ObservedGeneration: 1 });
        await harness.UntilEventAsync(e => e is { Object: "none", Type: "Normal", Reason: "NoPods" });
    }

    [Fact]
    public async Task Pods_without_a_controller_count_by_number_and_not_by_share()
    {
        await using var harness = await StartAsync(Budget(available: 1), "a", "b");
        var share = Budget(unavailable: 1);
        share.Metadata.Name = "share";
        harness.Api.Seed(share);

        await harness.UntilAsync(() => Status(harness) is { ExpectedPods: 2, DisruptionsAllowed: 1 });
        await harness.UntilAsync(() => Status(harness, "share") is { ExpectedPods: 0, DisruptionsAllowed: 0, CurrentHealthy: 2 });
        await harness.UntilEventAsync(e => e is { Object: "share", Reason: "UnmanagedPods" } && e.Message.Contains("(selector: app=web)", StringComparison.Ordinal));
        await harness.UntilEventAsync(e => e is { Object: "a", Reason: "MultiplePodDisruptionBudgets" });
    }

    [Fact]
    public async Task An_owner_of_any_kind_is_asked_by_its_scale_and_nothing_is_allowed_while_it_cannot_be()
    {
        await using var harness = new ControllerHarness();
        harness.Add(c => new DisruptionController(c));
        await harness.Api.CreateAsync(Objects.Definition("Widget", hasScale: true), harness.Token);
        var widgets = new ResourceInfo("example.com", "v1", "Widget", "widgets", true);
        using var created = await harness.Api.SendAsync(
            HttpMethod.Post,
            widgets.Path(Objects.Ns),
            Encoding.UTF8.GetBytes("""{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"w"},"spec":{"replicas":4}}"""),
            "application/json",
            harness.Token);
        var uid = ModelJson.Read<PartialObjectMetadata>(await created.Content.ReadAsByteArrayAsync(harness.Token)).Metadata.Uid;
        foreach (var name in new[] { "a", "b", "c", "d" })
        {
            harness.Api.Seed(Owned(name, "example.com/v1", "Widget", "w", uid));
        }

        var isDown = true;
        harness.Api.Intercept = r => r is { Resource: "widgets.example.com", Subresource: "scale" } && isDown
            ? new ApiException(HttpStatusCode.InternalServerError, new Status { Kind = "Status", Code = 500, Message = "the webhook is down" })
            : null;
        harness.Api.Seed(Budget(available: "50%"));
        await harness.StartAsync();

        await harness.UntilAsync(() => Allowed(harness) is ("False", "SyncFailed"));
        Assert.Equal("the webhook is down", Status(harness)!.Conditions![0].Message);
        await harness.UntilEventAsync(e => e.Reason == "CalculateExpectedPodCountFailed");

        isDown = false;
        await harness.UntilAsync(() => Status(harness) is { ExpectedPods: 4, DesiredHealthy: 2, DisruptionsAllowed: 2 }, TimeSpan.FromSeconds(1));
        Assert.Equal(("True", "SufficientPods"), Allowed(harness));
    }

    [Theory]
    [InlineData("example.com/v1", "Gadget", "g", "no matches for kind \"Gadget\" in version \"example.com/v1\"")]
    [InlineData("../v1", "Secret", "s", "no matches for kind \"Secret\" in version \"../v1\"")]
    [InlineData("example.com/v1", "Rigid", "r", "rigids.example.com does not implement the scale subresource")]
    [InlineData("example.com/v1", "Widget", "../../secrets", "found no controllers for pod \"a\"")]
    [InlineData("apps/v1", "ReplicaSet", "gone", "found no controllers for pod \"a\"")]
    public async Task What_an_owner_reference_says_is_never_followed_beyond_the_resources_that_there_are(string version, string kind, string name, string problem)
    {
        await using var harness = new ControllerHarness();
        harness.Add(c => new DisruptionController(c));
        await harness.Api.CreateAsync(Objects.Definition("Widget", hasScale: true), harness.Token);
        await harness.Api.CreateAsync(Objects.Definition("Rigid", hasScale: false), harness.Token);
        harness.Api.Seed(Owned("a", version, kind, name, "u"));
        harness.Api.Seed(Budget(unavailable: 1));
        await harness.StartAsync();

        await harness.UntilAsync(() => Status(harness)?.Conditions?[0].Message == problem);
        Assert.Equal(0, Status(harness)!.DisruptionsAllowed);
    }

    [Fact]
    public async Task A_pod_that_lives_on_is_no_longer_called_the_target_of_a_disruption()
    {
        await using var harness = new ControllerHarness();
        harness.Add(c => new DisruptionController(c));
        harness.Api.Seed(Target("spared", "EvictionByEvictionAPI", harness.Time.GetUtcNow()));
        harness.Api.Seed(Target("ending", "TerminationByKubelet", harness.Time.GetUtcNow()));
        await harness.StartAsync();

        await harness.StaysAsync(() => Condition("spared") is { Status: "True" }, TimeSpan.FromSeconds(110), TimeSpan.FromSeconds(5));
        await harness.UntilAsync(() => Condition("spared") is { Status: "False" }, TimeSpan.FromSeconds(1));
        Assert.Equal("True", Condition("ending")!.Status);

        PodCondition? Condition(string pod) => harness.Api.Peek<Pod>(Objects.Ns, pod)!.Status!.Conditions!.Find(c => c.Type == "DisruptionTarget");
    }

    private static async Task<ControllerHarness> StartAsync(PodDisruptionBudget budget, params string[] pods)
    {
        var harness = new ControllerHarness();
        harness.Add(c => new DisruptionController(c));
        foreach (var pod in pods)
        {
            harness.Api.Seed(Objects.Pod(pod));
        }

        harness.Api.Seed(budget);
        await harness.StartAsync();
        return harness;
    }

    private static PodDisruptionBudget Budget(IntOrString? available = null, IntOrString? unavailable = null) => new()
    {
        Metadata = new ObjectMeta { Namespace = Objects.Ns, Name = "web", Generation = 1 },
        Spec = new PodDisruptionBudgetSpec { MinAvailable = available, MaxUnavailable = unavailable, Selector = new LabelSelector { MatchLabels = Objects.Web } },
    };

    private static Pod Owned(string name, string version, string kind, string owner, string? uid)
    {
        var pod = Objects.Pod(name);
        pod.Metadata.OwnerReferences = [new OwnerReference { ApiVersion = version, Kind = kind, Name = owner, Uid = uid, Controller = true }];
        return pod;
    }

    private static Pod Target(string name, string reason, DateTimeOffset since)
    {
        var pod = Objects.Pod(name);
        pod.Status!.Conditions!.Add(new PodCondition { Type = "DisruptionTarget", Status = "True", Reason = reason, LastTransitionTime = since });
        return pod;
    }

    private static PodDisruptionBudgetStatus? Status(ControllerHarness harness, string name = "web") => harness.Api.Peek<PodDisruptionBudget>(Objects.Ns, name)?.Status;

    private static (string?, string?) Allowed(ControllerHarness harness)
    {
        var condition = Status(harness)?.Conditions?.Find(c => c.Type == DisruptionBudgets.Allowed);
        return (condition?.Status, condition?.Reason);
    }
}
