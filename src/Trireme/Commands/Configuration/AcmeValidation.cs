using Trireme.Cluster;
using Trireme.Cluster.Settings;
using Trireme.Ingress;
using Trireme.Ingress.Acme;
using Trireme.Output;

namespace Trireme.Commands.Configuration;

/// <summary>Tries lego's DNS provider and flags when a change of the settings concerns automatic HTTPS.</summary>
internal sealed class AcmeValidation(SettingsProposal proposal, MachineDirectory directory)
{
    private bool _hasRun;

    /// <param name="staging">Has the files that the change would write.</param>
    /// <param name="config">The configuration after the change.</param>
    /// <param name="cancellationToken">Ends the trial.</param>
    /// <exception cref="Primitives.ConfigurationException">lego cannot use the settings.</exception>
    public async Task RunAsync(MachineDirectory staging, MachineConfig config, CancellationToken cancellationToken)
    {
        // A provider that broke earlier must not block other changes.
        var changed = proposal.Changes.Select(change => change.Key).ToList();
        var concernsAcme = changed.Exists(key => key.StartsWith("acme", StringComparison.Ordinal));
        var isDefault = config is { AcmeDns: null, AcmeArgs: null };
        if (_hasRun || !concernsAcme || isDefault || config.AcmeEmail is not { } email)
        {
            return;
        }

        // It is asked for each machine's configuration, and these settings are the same in all.
        _hasRun = true;
        var files = changed.Contains(ClusterSetting.AcmeEnvironmentKey) ? staging : directory;
        var options = new AcmeOptions(email, new Uri(config.AcmeServer ?? MachineConfig.LetsEncrypt))
        {
            DnsProvider = config.AcmeDns,
            Arguments = config.AcmeArgs?.Split(' ', StringSplitOptions.RemoveEmptyEntries) ?? [],
            EnvironmentFile = Path.Combine(files.Root, MachineConfig.AcmeEnvironmentFile),
        };
        if (
            await new DnsTrial(options, TimeProvider.System).RunAsync(cancellationToken) == DnsTrialResult.LegoIsMissing
        )
        {
            SettingsText.Progress("Warning: the change was not tried, because this server has neither lego 4 nor 5");
        }
    }
}
