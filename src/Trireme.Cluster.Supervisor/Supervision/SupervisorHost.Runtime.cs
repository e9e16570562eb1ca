using Microsoft.Extensions.Logging;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Supervision.HostSystem;
using Trireme.Cluster.Supervision.Networking;

namespace Trireme.Cluster.Supervision;

/// <content>Wires what other programs add to the container runtime.</content>
public sealed partial class SupervisorHost
{
    private readonly TaskCompletionSource _dropInsTried = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private void LinkStandardPaths()
    {
        var ownsHost = new SystemService(_directory).OwnsHost;
        foreach (var warning in _config.IsNode ? new StandardPaths(_directory).Link(ownsHost) : [])
        {
            _logger.LogWarning("{Warning}", warning);
        }
    }

    /// <summary>Must precede containerd, which would load its own profile for the first container.</summary>
    private async Task LoadContainerProfileAsync()
    {
        if (!_config.IsNode || !KernelTunables.OwnsKernel)
        {
            return;
        }

        // Not cancelled: it ends within seconds, and a shutdown must still reach the code that stops the components.
        var outcome = await new ContainerProfile("/").LoadAsync(CancellationToken.None);
        if (outcome.Warning is { } warning)
        {
            _logger.LogWarning("{Warning}", warning);
        }
        else if (outcome.State == ProfileState.Loaded)
        {
            _logger.LogInformation("Containers use Trireme's AppArmor profile {Name}", ContainerProfile.Name);
        }
    }

    /// <summary>Applies what was edited, or left unfinished, before this supervisor started.</summary>
    private async Task ApplyRuntimeChangesAsync(CancellationToken cancellationToken)
    {
        try
        {
            // During a join, containerd is not among the first components. A restart also needs its process.
            while (
                _units.GetValueOrDefault(MachineComponents.Containerd).Unit?.Status()
                    is null
                        or { Pid: null, LastExit: null }
            )
            {
                await Task.Delay(TimeSpan.FromMilliseconds(200), _time, cancellationToken);
            }

            await TryDropInsAsync(cancellationToken);
        }
        finally
        {
            _dropInsTried.TrySetResult();
        }

        await MovePodsAsync(wasSwitched: false, cancellationToken);
        await Task.Delay(Timeout.InfiniteTimeSpan, _time, cancellationToken);
    }

    private Task MovePodsAsync(bool wasSwitched, CancellationToken cancellationToken) =>
        new PodNetworkChange(_directory, _engines.Find("ctr") ?? "ctr", _time, _logger).RunAsync(
            _config.Runs(BuiltIn.PodNetwork),
            wasSwitched,
            cancellationToken
        );

    private async Task ApplyDropInSettingAsync(bool isUndo, CancellationToken cancellationToken)
    {
        await _dropInsTried.Task.WaitAsync(cancellationToken);
        if (await TryDropInsAsync(cancellationToken) is { } rejection && !isUndo)
        {
            throw new PhaseException(rejection);
        }
    }

    private async Task<string?> TryDropInsAsync(CancellationToken cancellationToken)
    {
        var rejection = await new ContainerdDropIns(_directory, _engines, _time).ApplyAsync(
            stop => RestartForSettingsAsync(_units[MachineComponents.Containerd].Unit, isUndo: false, stop),
            cancellationToken
        );
        if (rejection is not null)
        {
            _logger.LogError("containerd keeps its previous configuration: {Reason}", rejection);
        }

        return rejection;
    }
}
