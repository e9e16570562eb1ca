using Trireme.Api.Apply;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Registry;

/// <summary>Keeps the record of who owns which field. Only a custom resource whose managers speak different versions is converted for that.</summary>
internal static class FieldOwners
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(5);

    /// <exception cref="ApiStatusException">A conversion webhook fails: then nobody can tell whose fields would be taken.</exception>
    public static ValueTask<ApplyResult> ApplyAsync(WriteRequest request, ApiDocument? old, ApiDocument applied, TimeProvider time) =>
        request.Resource.Converter is IKindVersions versions && old is not null && ServerSideApply.HasOtherVersions(old)
            ? ServerSideApply.ApplyAsync(old, applied, request.Resource.Definition, versions, request.FieldManager, request.Force, SubresourceOf(request), time.GetUtcNow(), request.Cancelled)
            : new(ServerSideApply.Apply(old, applied, request.Resource.Definition, request.FieldManager, request.Force, SubresourceOf(request), time.GetUtcNow()));

    /// <summary>Records a write that is no apply. That never fails for the sake of its record: while the webhook is dead, versions are taken to be alike.</summary>
    public static async ValueTask TrackUpdateAsync(WriteRequest request, ApiDocument old, ApiDocument updated, TimeProvider time)
    {
        if (request.Resource.Converter is IKindVersions versions && ServerSideApply.HasOtherVersions(old))
        {
            using var patience = new CancellationTokenSource(s_patience, time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(patience.Token, request.Cancelled);
            try
            {
                await ServerSideApply.TrackUpdateAsync(old, updated, request.Resource.Definition, versions, request.FieldManager, SubresourceOf(request), time.GetUtcNow(), either.Token);
                return;
            }
            catch (Exception e) when (e is ApiStatusException or OperationCanceledException)
            {
                request.Cancelled.ThrowIfCancellationRequested();
            }
        }

        ServerSideApply.TrackUpdate(old, updated, request.Resource.Definition, request.FieldManager, SubresourceOf(request), time.GetUtcNow());
    }

    private static string? SubresourceOf(WriteRequest request) => request.Info.Subresource.Length == 0 ? null : request.Info.Subresource;
}
