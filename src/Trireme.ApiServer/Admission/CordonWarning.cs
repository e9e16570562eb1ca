using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission;

/// <summary>Warns when a node that replicated storage needs is cordoned.</summary>
/// <remarks>The drain of a node without pods has no eviction that could wait.</remarks>
internal sealed class CordonWarning(IResourceReader reader, TimeProvider time) : IAdmissionPlugin
{
    public string Name => "CordonWarning";

    public ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        var isCordon = request.IsCore("nodes") && IsCordoned(request.Object) && !IsCordoned(request.OldObject);
        if (isCordon && StorageDrainGuard.WhyNeeded(reader, request.Name, time.GetUtcNow()) is { } reason)
        {
            request.Warn($"Node {request.Name} must not stop yet: {reason}. See 'trireme storage status'");
        }

        return ValueTask.CompletedTask;
    }

    private static bool IsCordoned(ApiDocument? node) =>
        node?.Root.GetObject("spec")?.GetBoolean("unschedulable") == true;
}
