using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;

namespace Trireme.Client.Informers;

/// <summary>Follows each <see cref="FailoverSwitch"/>, for a component that needs no other Namespace.</summary>
public sealed class SwitchWatch(IInformerFactory informers)
{
    private readonly ISharedInformer<Namespace> _holder = informers.Filtered<Namespace>(
        null,
        new ListOptions { FieldSelector = $"metadata.name={FailoverSwitches.NamespaceName}" }
    );

    /// <summary>A switch counts as unset until the API has answered.</summary>
    public bool IsOn(FailoverSwitch setting) =>
        setting.IsOn(_holder.Indexer.Get(null, FailoverSwitches.NamespaceName)?.Metadata);

    /// <summary>Calls back, from the informer, when a switch may have changed.</summary>
    public void OnChange(Action act) => _holder.AddEventHandler(ResourceEventHandler.When<Namespace>(_ => true, act));
}
