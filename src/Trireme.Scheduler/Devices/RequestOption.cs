using System.Runtime.CompilerServices;
using Trireme.Api.Devices;
using Trireme.Api.Models.Resource.V1;
using Trireme.Cel;
using Trireme.Cel.Values;

namespace Trireme.Scheduler.Devices;

/// <summary>One way to satisfy a request: its <c>exactly</c>, or an entry of its <c>firstAvailable</c>.</summary>
internal sealed class RequestOption(
    ResourceClaim claim,
    DeviceRequest request,
    DeviceSubRequest spec,
    DeviceClass deviceClass
)
{
    private static readonly ConditionalWeakTable<DeviceSelector, CelProgram> s_programs = [];

    public ResourceClaim Claim => claim;

    public DeviceSubRequest Spec => spec;

    public DeviceClass Class => deviceClass;

    /// <summary>As results name it.</summary>
    public string Name { get; } = spec.Name is null ? request.Name! : $"{request.Name}/{spec.Name}";

    /// <summary>Zero for the first choice.</summary>
    public int Rank => request.FirstAvailable?.IndexOf(spec) ?? 0;

    public bool IsAdmin => request.Exactly?.AdminAccess == true;

    public bool WantsAll => spec.AllocationMode == DeviceAllocationMode.All;

    public Tolerations Tolerations { get; } = DeviceTaints.ToleratedBy(spec.Tolerations);

    public List<DeviceConstraint> Constraints =>
        field ??= claim.Spec?.Devices?.Constraints?.FindAll(constraint => IsIn(constraint.Requests)) ?? [];

    /// <summary>Whether the <c>requests</c> of a constraint or configuration cover this option.</summary>
    public bool IsIn(List<string>? requests) =>
        requests is null or [] || requests.Contains(request.Name!) || requests.Contains(Name);

    /// <summary>
    /// Whether the class and then the request select the device. A selector that fails sets the error.
    /// </summary>
    public bool Selects(PoolDevice device, CostBudget budget, out string? error)
    {
        error = null;
        var ofClass = deviceClass.Spec?.Selectors ?? [];
        foreach (var (index, selector) in ofClass.Concat(spec.Selectors ?? []).Index())
        {
            var program = s_programs.GetValue(selector, source =>
                DeviceSelectors.Compile(source.Cel?.Expression ?? "")
            );
            var value = program.Evaluate(budget, device.Selectable);
            if (value.Kind != ValueKind.Bool)
            {
                var origin =
                    index < ofClass.Count
                        ? $"class {deviceClass.Metadata.Name}: selector #{index}"
                        : $"claim {claim.Metadata.Name}, request {Name}: selector #{index - ofClass.Count}";
                var cause = value.IsError ? value.Text : $"expected a bool, got {value.TypeName}";
                error = $"{origin}: CEL runtime error: {cause} (device {device.Pool.Id}/{device.Spec.Name})";
            }

            if (!value.IsTrue)
            {
                return false;
            }
        }

        return true;
    }
}
