using System.Net;
using System.Text;
using Trireme.Component.Kernel;
using Trireme.Primitives;
using Trireme.Proxy.Nftables;
using Trireme.Proxy.PodNetwork;
using Trireme.Proxy.Services;

namespace Trireme.Proxy;

/// <summary>The last rules and routes on disk: a node that restarts while no API server can be reached serves as it did before.</summary>
/// <param name="folder">Where they are kept; null keeps none.</param>
/// <param name="host">Applies them.</param>
internal sealed class SavedState(string? folder, IHostTools host)
{
    private const string Rules = "rules.nft";
    private const string Routes = "routes";
    private const string Inputs = "rule-inputs.json";

    private string? _savedRoutes;

    /// <summary>Applies what is there, unless the rules are in force and untouched: then they are newer. Says what came of it; null when there was nothing.</summary>
    public async Task<string?> RestoreAsync(DriftWatch table, CancellationToken cancellationToken)
    {
        var hasDrift = table.TakeDrift();
        try
        {
            var routes = await ReadAsync(Routes, cancellationToken);
            var complaint = routes is null ? null : await host.ApplyRoutesAsync(routes, cancellationToken);
            var rules = await ReadAsync(Rules, cancellationToken);
            if (rules is null || (!hasDrift && await host.HasRulesAsync(cancellationToken)))
            {
                return complaint;
            }

            return (await table.WriteAsync(() => host.ApplyRulesAsync(rules, cancellationToken)), complaint) switch
            {
                (null, null) => "done",
                (null, { } ofRoutes) => $"done except for routes: {ofRoutes}",
                ({ } ofRules, _) => ofRules,
            };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }

    /// <summary>Whether these routes are the ones on disk.</summary>
    public bool Holds(IReadOnlyDictionary<IPNetwork, IPAddress> routes) => folder is null || _savedRoutes == NodeRoutes.ToBatch(routes);

    /// <summary>What the saved rules were built from; null if that is not known.</summary>
    public async Task<RuleInputs?> ReadInputsAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await ReadAsync(Inputs, cancellationToken) is { } inputs && await ReadAsync(Rules, cancellationToken) is { } rules
                ? RuleInputs.Parse(inputs, Encoding.UTF8.GetBytes(rules))
                : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Keeps a state; without routes the saved ones stay. Null when it is kept, else why not.</summary>
    public string? Save(Func<Ruleset> rules, RuleInputs inputs, IReadOnlyDictionary<IPNetwork, IPAddress>? routes)
    {
        if (folder is null)
        {
            return null;
        }

        try
        {
            var script = Encoding.UTF8.GetBytes(rules().ToScript());
            AtomicFile.Write(Path.Combine(folder, Rules), script, durable: false);
            if (routes is not null)
            {
                var batch = NodeRoutes.ToBatch(routes);
                AtomicFile.Write(Path.Combine(folder, Routes), Encoding.UTF8.GetBytes(batch), durable: false);
                _savedRoutes = batch;
            }

            AtomicFile.Write(Path.Combine(folder, Inputs), inputs.ToJson(script), durable: false);
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $"failed to save rules: {e.Message}";
        }
    }

    private async Task<string?> ReadAsync(string name, CancellationToken cancellationToken)
    {
        var path = folder is null ? null : Path.Combine(folder, name);
        return path is not null && File.Exists(path) ? await File.ReadAllTextAsync(path, cancellationToken) : null;
    }
}
