using Microsoft.Extensions.Logging;
using Trireme.ApiServer.Admission;
using Trireme.ApiServer.CustomResources;
using Trireme.ApiServer.Requests;
using Trireme.Component.Lifetime;

namespace Trireme.ApiServer.Registry;

/// <summary>What the registry does by itself.</summary>
public sealed partial class ResourceRegistry
{
    /// <inheritdoc/>
    public Task RunAsync(CancellationToken cancellationToken) => Loops.RunTogetherAsync(
        cancellationToken,
        _reflector.RunAsync,
        _reserve.RunAsync,
        _trashKeeper.RunAsync,
        new Compactor(_store, _options, _time, _loggers.CreateLogger<Compactor>()).RunAsync,
        new EventExpiry(_store, this, _options, _time, _loggers.CreateLogger<EventExpiry>()).RunAsync,
        new QuotaStatusKeeper(_store, this, _quotas, _time, _loggers.CreateLogger<QuotaStatusKeeper>()).RunAsync,
        new StorageMigrator(this, new Loopback(this, new NoAuthorizer()), _time, _loggers.CreateLogger<StorageMigrator>()).RunAsync,
        _customResources.RunAsync);
}
