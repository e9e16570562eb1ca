using Trireme.Api.Documents;
using Trireme.ApiServer.Admission.Configured;

namespace Trireme.ApiServer.Admission;

/// <summary>Runs admission plugins one after another.</summary>
internal sealed class AdmissionChain(IReadOnlyList<IAdmissionPlugin> plugins)
{
    /// <summary>Webhooks and policies alone: they are asked about more than the plugins are.</summary>
    public ConfiguredAdmission Configured { get; } = plugins.OfType<ConfiguredAdmission>().Single();

    public async ValueTask MutateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        foreach (var plugin in plugins)
        {
            await plugin.MutateAsync(request, cancellationToken);
        }

        // A container that a webhook has added needs its token and its limits too.
        if (request is { Reinvocation: { HasChanged: true } rounds, Object: { } obj })
        {
            var before = obj.Clone();
            foreach (var plugin in plugins.Except([Configured]))
            {
                await plugin.MutateAsync(request, cancellationToken);
            }

            rounds.IsSecondRound = true;
            rounds.Note(this, wishesAgain: false, !ApiDocument.DeepEquals(before, obj));
            await Configured.MutateAsync(request, cancellationToken);
        }
    }

    public async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        foreach (var plugin in plugins)
        {
            await plugin.ValidateAsync(request, cancellationToken);
        }
    }
}
