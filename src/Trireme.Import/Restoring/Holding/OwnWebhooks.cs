using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Selectors;
using Trireme.Import.Reading;

namespace Trireme.Import.Restoring.Holding;

/// <summary>Finds the webhooks that would block a restore once it has stopped their own pods.</summary>
internal static class OwnWebhooks
{
    private static readonly ResourceInfo[] s_kinds =
    [
        HoldPolicy.Policies with
        {
            Kind = "ValidatingWebhookConfiguration",
            Plural = "validatingwebhookconfigurations",
        },
        HoldPolicy.Policies with
        {
            Kind = "MutatingWebhookConfiguration",
            Plural = "mutatingwebhookconfigurations",
        },
    ];

    /// <param name="client">The cluster.</param>
    /// <param name="space">The namespace of the pods.</param>
    /// <param name="pods">Pods that will be deleted.</param>
    /// <param name="writes">What must be written while they are gone.</param>
    /// <param name="cancellationToken">Stops the search.</param>
    /// <returns>One problem for each, with the command that solves it.</returns>
    public static async Task<List<string>> FindAsync(
        ObjectClient client,
        string space,
        IReadOnlyList<ImportItem> pods,
        IReadOnlyList<ImportItem> writes,
        CancellationToken cancellationToken
    )
    {
        var problems = new List<string>();
        if (pods.Count == 0)
        {
            return problems;
        }

        var services = await client.ListAsync(Service.Resource, space, cancellationToken);
        var down = services.Where(service => Selects(service, pods)).Select(service => (space, service.Name)).ToList();
        var home = await client.Reader.FindAsync(Namespace.Resource.Path(null, space), cancellationToken);
        foreach (var kind in s_kinds)
        {
            problems.AddRange(
                from configuration in await client.ListAsync(kind, null, cancellationToken)
                from hook in configuration.Source.Root.Objects("webhooks").Index()
                let service = hook.Item.Find("clientConfig", "service")
                where hook.Item.Text("failurePolicy") != "Ignore"
                where down.Contains((service.Text("namespace"), service.Text("name")))
                where Matches(hook.Item["namespaceSelector"], home) && writes.Any(item => Intercepts(hook.Item, item))
                select $"The webhook {hook.Item.Text("name")} would block the restore, which stops its pods. Until the "
                    + $"restore has finished, let it fail open: kubectl patch {kind.Plural} {configuration.Name} --type json "
                    + $$"""-p '[{"op":"replace","path":"/webhooks/{{hook.Index}}/failurePolicy","value":"Ignore"}]'"""
            );
        }

        return problems;
    }

    private static bool Selects(ImportItem service, IReadOnlyList<ImportItem> pods) =>
        service.Source.Spec?.GetObject("selector") is { Count: > 0 } selector
        && pods.Any(pod => selector.All(label => pod.Source.Metadata.GetLabel(label.Key) == label.Value.AsString()));

    private static bool Matches(ApiNode? selector, ApiDocument? document) =>
        selector is null || LabelRequirements.Of(selector).Matches(document?.Metadata.Labels);

    private static bool Intercepts(ApiObject hook, ImportItem item) =>
        Matches(hook["objectSelector"], item.Source)
        && hook.Objects("rules")
            .Any(rule =>
                rule.Strings("apiGroups").Any(group => group == "*" || group == item.Resource.Group)
                && rule.Strings("resources").Any(name => name is "*" or "*/*" || name == item.Resource.Plural)
            );
}
