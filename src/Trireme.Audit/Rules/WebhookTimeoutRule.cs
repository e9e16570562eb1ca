using Trireme.Api.Documents;
using Trireme.Api.Models.Admissionregistration.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class WebhookTimeoutRule() : Rule(
    "webhook-timeout",
    "A webhook that may take 30 s uses up nearly all the time of a request: many clients give up before `failurePolicy: Ignore` comes into play.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from webhook in CalledBackend.Webhooks(cluster)
        where webhook.Hook.TimeoutSeconds > 29
        group webhook.Hook by webhook.Owner into hooks
        select new Finding(
            hooks.Any(h => h.FailurePolicy == FailurePolicyType.Ignore) ? Level.Warning : Level.Info, Subject.Of(hooks.Key), $"{hooks.Select(h => h.Name).Listed()} may take 30 s",
            "the writes that it is asked about", "while it hangs",
            Mend.Set("Give it 10 s", hooks.Key, "webhooks", new ApiArray(hooks.Select(h => new ApiObject { ["name"] = h.Name, ["timeoutSeconds"] = 10 }))));
}
