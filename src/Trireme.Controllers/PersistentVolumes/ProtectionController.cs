using Trireme.Api.Models;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.PersistentVolumes;

/// <summary>Takes a finalizer off objects that are being deleted once nobody uses them, and puts it on those from before there was admission for it.</summary>
internal abstract class ProtectionController<T> : Controller
    where T : class, IKubernetesObject<T>
{
    private readonly string _finalizer;

    /// <param name="name">Upstream's name of the controller.</param>
    /// <param name="finalizer">The finalizer that protects.</param>
    /// <param name="context">What all controllers share.</param>
    protected ProtectionController(string name, string finalizer, ControllerContext context)
        : base(name, context, 2)
    {
        _finalizer = finalizer;
        Objects = context.Informers.For<T>();
        Objects.AddEventHandler(new ResourceEventHandler<T>(OnObject, (_, now) => OnObject(now)));
    }

    protected ISharedInformer<T> Objects { get; }

    /// <summary>Whether somebody still needs the object; a no is final, so it must not come out of a cache alone.</summary>
    protected abstract Task<bool> IsUsedAsync(T obj, CancellationToken cancellationToken);

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (Objects.Indexer.Get(key.Namespace, key.Name) is not { } obj || !NeedsWork(obj) || (obj.Metadata.DeletionTimestamp is not null && await IsUsedAsync(obj, cancellationToken)))
        {
            return ReconcileResult.Done;
        }

        var changed = obj.Clone();
        if (obj.Metadata.DeletionTimestamp is not null)
        {
            changed.Metadata.Finalizers!.Remove(_finalizer);
        }
        else
        {
            (changed.Metadata.Finalizers ??= []).Add(_finalizer);
        }

        await Client.UpdateAsync(changed, cancellationToken);
        return ReconcileResult.Done;
    }

    private bool NeedsWork(T obj) => (obj.Metadata.Finalizers?.Contains(_finalizer) == true) == (obj.Metadata.DeletionTimestamp is not null);

    private void OnObject(T obj)
    {
        if (NeedsWork(obj))
        {
            Enqueue(obj);
        }
    }
}
