using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Pods;
using Trireme.Api.Validation;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission;

/// <summary>Splits the permission to write a ResourceClaim's status between schedulers and each driver.</summary>
internal sealed class ClaimStatusAccess : IAdmissionPlugin
{
    private const string Group = "resource.k8s.io";
    private const int FirstMinorVersion = 36;

    public string Name => "ClaimStatusAccess";

    /// <summary>Deallocation drops what drivers reported, so that whoever deallocates need not know of it.</summary>
    public ValueTask MutateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (
            IsStatusUpdate(request)
            && request.OldObject?.Status?["allocation"] is not null
            && request.Object?.Status is { } status
            && status["allocation"] is null
        )
        {
            status.Remove("devices");
        }

        return ValueTask.CompletedTask;
    }

    public async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (!IsStatusUpdate(request) || request.Resource.Emulated.Minor < FirstMinorVersion)
        {
            return;
        }

        var (now, old) = (request.Object?.Status ?? [], request.OldObject?.Status ?? []);
        var question = new AuthorizationAttributes
        {
            User = request.User,
            Verb = "update",
            IsResourceRequest = true,
            Group = Group,
            Version = "v1",
            Resource = "resourceclaims",
            Subresource = "binding",
        };
        if (Differ(now["allocation"], old["allocation"]) || Differ(now["reservedFor"], old["reservedFor"]))
        {
            await DemandAsync(request, "allocation", question, [""], cancellationToken);
        }

        if (now["allocation"] is not { } allocation)
        {
            return;
        }

        string[] prefixes = RunsOnAllocatedNode(request.User, allocation)
            ? ["associated-node:", "arbitrary-node:"]
            : ["arbitrary-node:"];
        foreach (var driver in DriversOnlyIn(now, old).Union(DriversOnlyIn(old, now)))
        {
            var ofDriver = question with { Subresource = "driver", Namespace = request.Namespace!, Name = driver };
            await DemandAsync(request, "devices", ofDriver, prefixes, cancellationToken);
        }
    }

    private static bool IsStatusUpdate(AdmissionRequest request) =>
        request is { Subresource: "status", Resource: { Group: Group, Plural: "resourceclaims" } };

    private static bool Differ(ApiNode? left, ApiNode? right) => !ApiNode.DeepEquals(left, right);

    private static IEnumerable<string> DriversOnlyIn(ApiObject status, ApiObject other) =>
        (status.GetArray("devices")?.Objects ?? [])
            .Where(device => (other.GetArray("devices")?.Objects ?? []).All(known => Differ(device, known)))
            .Select(device => device.GetString("driver") ?? "");

    private static bool RunsOnAllocatedNode(UserInfo user, ApiNode allocation) =>
        user.Name.StartsWith(UserInfo.ServiceAccountPrefix, StringComparison.Ordinal)
        && user.Extra.GetValueOrDefault(ServiceAccountTokenAuthenticator.NodeNameKey) is [var node]
        && allocation.Find("nodeSelector", "nodeSelectorTerms")?.AsArray()?.Objects.ToList() is [var term]
        && term.GetArray("matchFields")?.Objects.ToList() is [var match]
        && (match.GetString("key"), match.GetString("operator")) is (NodeTerms.NameField, "In")
        && match.GetArray("values")?.Strings.SequenceEqual([node]) == true;

    // Admission sees a patch as an update, and either can make the same change.
    private static async ValueTask DemandAsync(
        AdmissionRequest request,
        string field,
        AuthorizationAttributes question,
        string[] prefixes,
        CancellationToken cancellationToken
    )
    {
        foreach (var verb in prefixes.SelectMany(prefix => new[] { prefix + "update", prefix + "patch" }))
        {
            if (
                request.Authorizer is not { } authorizer
                || (await authorizer.AuthorizeAsync(question with { Verb = verb }, cancellationToken)).IsAllowed
            )
            {
                return;
            }
        }

        var scope = question.Name is { Length: > 0 } driver ? $"for driver \"{driver}\"" : "at the cluster scope";
        var error = FieldError.Forbidden(
            FieldPath.Of("status", field),
            $"this change is forbidden: User \"{request.User.Name}\" cannot {prefixes[0]}update "
                + $"resource \"resourceclaims/{question.Subresource}\" "
                + $"in API group \"{Group}\" {scope}"
        );
        throw new ApiStatusException(ApiStatus.Invalid(request.Resource.GroupKind, request.Name, [error]));
    }
}
