namespace Trireme.Kubelet.Devices.Claims;

internal sealed record DeviceId(string Driver, string Pool, string Name);

/// <summary>A device that its driver has prepared. Without requests, it serves every request of its claim.</summary>
internal sealed record PreparedDevice(DeviceId Id, string ShareId, string[] Requests, string[] CdiIds);

/// <summary>A container's use of a claim.</summary>
/// <param name="Container">The container's name.</param>
/// <param name="Request">Empty for all requests of the claim.</param>
/// <param name="StatusName">Its name in <c>allocatedResourcesStatus</c>.</param>
internal sealed record ClaimUse(string Container, string Request, string StatusName);

/// <summary>A pod's ResourceClaim, with all that is needed to prepare and unprepare it without the API.</summary>
/// <remarks><c>Prepared</c> is null until all drivers have answered.</remarks>
internal sealed record ClaimRecord(
    string Namespace,
    string Name,
    string Uid,
    DeviceId[] Allocated,
    ClaimUse[] Uses,
    PreparedDevice[]? Prepared
)
{
    public string Key() => $"{Namespace}/{Name}";

    public IEnumerable<string> Drivers() => Allocated.Select(device => device.Driver).Distinct();

    public IEnumerable<PreparedDevice> DevicesOf(string? container) =>
        Uses.Where(use => use.Container == container).SelectMany(DevicesFor).Distinct();

    // A driver may name a subrequest as "request/subrequest".
    public IEnumerable<PreparedDevice> DevicesFor(ClaimUse use) =>
        (Prepared ?? []).Where(device =>
            use.Request.Length == 0
            || device.Requests.Length == 0
            || device.Requests.Any(request => request.Split('/')[0] == use.Request)
        );
}
