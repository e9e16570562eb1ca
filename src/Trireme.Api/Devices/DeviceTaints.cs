using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Resource.V1;
using Trireme.Api.Pods;

namespace Trireme.Api.Devices;

/// <summary>Device taints follow the rules of node taints.</summary>
public static class DeviceTaints
{
    /// <summary>The taints of a device.</summary>
    public static Taint[] Of(Device device) =>
        [
            .. (device.Taints ?? []).Select(taint => new Taint
            {
                Key = taint.Key,
                Value = taint.Value,
                Effect = taint.Effect,
                TimeAdded = taint.TimeAdded,
            }),
        ];

    /// <summary>The tolerations of a request or an allocated device.</summary>
    public static Tolerations ToleratedBy(List<DeviceToleration>? tolerations) =>
        new(
            tolerations?.ConvertAll(toleration => new Toleration
            {
                Key = toleration.Key,
                Operator = toleration.Operator,
                Value = toleration.Value,
                Effect = toleration.Effect,
                TolerationSeconds = toleration.TolerationSeconds,
            })
        );
}
