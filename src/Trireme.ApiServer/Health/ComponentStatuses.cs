using Microsoft.AspNetCore.Http;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Coordination.V1;
using Trireme.ApiServer.Requests;
using Trireme.Component.Health;

namespace Trireme.ApiServer.Health;

/// <summary>Serves <c>componentstatuses</c>. An elected component is healthy while any server renews its Lease.</summary>
internal sealed class ComponentStatuses(IResourceReader reader, HealthCheck store, TimeProvider time)
{
    // The renewal time comes from the leader's clock.
    private const int ClockSkewSeconds = 10;

    public Task HandleAsync(HttpContext http, RequestInfo info)
    {
        var response = new ComputedResponse(http, info, time);
        (string Name, ApiObject Condition)[] components =
        [
            ("controller-manager", OfLeader("kube-controller-manager")),
            ("etcd-0", Condition(store.Check())),
            ("scheduler", OfLeader("kube-scheduler")),
        ];
        var selected = components.Where(c => response.SelectsName("", c.Name) && response.SelectsLabels(null));
        return response.WriteAsync([.. selected.Select(c => Serialize(c.Name, c.Condition))]);
    }

    private ApiObject OfLeader(string name)
    {
        if (reader.Get("coordination.k8s.io", "leases", "kube-system", name) is not { } cached)
        {
            return Condition(
                $"there is no Lease kube-system/{name}: leader election is off or has not begun",
                "Unknown"
            );
        }

        var lease = ModelJson.Read<Lease>(cached.Json.Span).Spec;
        var isHeld =
            lease is { HolderIdentity.Length: > 0, RenewTime: { } renewed }
            && (time.GetUtcNow() - renewed).TotalSeconds - ClockSkewSeconds <= lease.LeaseDurationSeconds;
        return Condition(isHeld ? null : $"no leader is renewing the Lease kube-system/{name}");
    }

    private static ApiObject Condition(string? error, string statusOnError = "False") =>
        new()
        {
            ["type"] = "Healthy",
            ["status"] = error is null ? "True" : statusOnError,
            [error is null ? "message" : "error"] = error ?? "ok",
        };

    private static byte[] Serialize(string name, ApiObject condition) =>
        new ApiDocument("v1", "ComponentStatus")
        {
            ["metadata"] = new ApiObject { ["name"] = name },
            ["conditions"] = new ApiArray { condition },
        }.ToUtf8();
}
