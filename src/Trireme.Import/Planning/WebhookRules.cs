using Trireme.Import.Reading;

namespace Trireme.Import.Planning;

/// <summary>What a webhook configuration intercepts.</summary>
internal static class WebhookRules
{
    /// <summary>Whether it rejects built-in objects, perhaps its own pods, while its backend is down.</summary>
    /// <remarks>Other webhooks must not wait for their backends: some operators do not start without them.</remarks>
    public static bool CanBlockCluster(ImportItem item) =>
        item.IsWebhook
        && item.Source.Root.Objects("webhooks")
            .Where(hook => hook.Text("failurePolicy") != "Ignore")
            .SelectMany(hook => hook.Objects("rules"))
            .SelectMany(rule => rule.Strings("apiGroups"))
            .Any(name => name == "*" || ImportItem.IsBuiltIn(name));

    public static bool MutatesPods(ImportItem item) =>
        item.Kind == "MutatingWebhookConfiguration"
        && item.Source.Root.Objects("webhooks")
            .SelectMany(hook => hook.Objects("rules"))
            .Any(rule => rule.Strings("resources").Contains("pods"));
}
