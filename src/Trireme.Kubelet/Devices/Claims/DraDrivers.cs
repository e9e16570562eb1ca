using System.Collections.Immutable;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Plugins;

namespace Trireme.Kubelet.Devices.Claims;

/// <summary>The registered DRA drivers. During a rolling update, calls go to the newest reachable instance.</summary>
internal sealed class DraDrivers(Action changed, TimeProvider time)
{
    private ImmutableList<DraDriver> _instances = [];

    /// <summary>The names of the drivers that accept connections.</summary>
    public HashSet<string> Reachable() =>
        [.. _instances.Where(driver => driver.IsReachable).Select(driver => driver.Name)];

    /// <inheritdoc cref="PluginHandler"/>
    public PluginSession Accept(PluginOffer offer)
    {
        if (NameRules.Dns1123Subdomain(offer.Name.ToLowerInvariant()).Count > 0)
        {
            throw new IOException($"\"{offer.Name}\" is not a valid DRA driver name");
        }

        if (!offer.Versions.Any(version => version is DraDriver.V1 or DraDriver.V1Beta1))
        {
            throw new IOException($"DRA driver {offer.Name} supports neither {DraDriver.V1} nor {DraDriver.V1Beta1}");
        }

        return stop => FollowAsync(new DraDriver(offer, changed, time), stop);
    }

    /// <exception cref="IOException">The driver is not registered.</exception>
    public DraDriver Require(string name) =>
        Find(name) ?? throw new IOException($"DRA driver {name} is not registered");

    public async Task<PreparedDevice[]> PrepareAsync(ClaimRecord claim, CancellationToken cancellationToken)
    {
        List<PreparedDevice> devices = [];
        foreach (var name in claim.Drivers())
        {
            devices.AddRange(await Require(name).PrepareAsync(claim, cancellationToken));
        }

        return [.. devices];
    }

    public async Task UnprepareAsync(ClaimRecord claim, CancellationToken cancellationToken)
    {
        foreach (var name in claim.Drivers())
        {
            await Require(name).UnprepareAsync(claim, cancellationToken);
        }
    }

    public ResourceHealth HealthOf(PreparedDevice device)
    {
        var (driver, pool, name) = device.Id;
        var report = Find(driver)?.HealthOf(new() { Pool = pool, Name = name });
        return new()
        {
            ResourceID = device.CdiIds.FirstOrDefault() ?? $"{driver}/{pool}/{name}",
            Health = report?.Health switch
            {
                Wire.DeviceHealth.Healthy => "Healthy",
                Wire.DeviceHealth.Unhealthy => "Unhealthy",
                _ => "Unknown",
            },
            Message = report is { Message: not "" } ? Truncate(report.Message) : null,
        };
    }

    // The API rejects the whole pod status if a message exceeds 1024 bytes.
    private static string Truncate(string message)
    {
        System.Text.Unicode.Utf8.FromUtf16(message, stackalloc byte[1024], out var fitting, out _);
        return message[..fitting];
    }

    private DraDriver? Find(string name) =>
        _instances.Where(driver => driver.Name == name).MaxBy(driver => (driver.IsReachable, driver.Created));

    private async Task FollowAsync(DraDriver driver, CancellationToken cancellationToken)
    {
        ImmutableInterlocked.Update(ref _instances, all => all.Add(driver));
        try
        {
            changed();
            await driver.MonitorAsync(cancellationToken);
        }
        finally
        {
            ImmutableInterlocked.Update(ref _instances, all => all.Remove(driver));
            changed();
        }
    }
}
