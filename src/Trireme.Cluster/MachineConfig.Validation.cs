using System.Net;
using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Cluster;

/// <content>Strict checks: errors in a file that a user passes, and warnings for a machine's stored settings.</content>
public sealed partial record MachineConfig
{
    private const int MaxReportedProblems = 50;

    /// <summary>The mistakes in a machine's <c>config.yaml</c> that do not stop it from loading.</summary>
    public static IReadOnlyList<string> Warnings(MachineDirectory directory)
    {
        try
        {
            if (MachineFiles.TryRead(directory) is not { } files)
            {
                return [];
            }

            var document = InputDocuments.ParseSettings(files.ConfigText, directory.Config);
            var (_, problems) = Combine(files).Validate(document);
            var hidden = files.Settings.Where(field => field.Key.StartsWith('\uFEFF'));
            problems.AddRange(
                hidden.Select(field => $"{field.Key[1..]} is ignored: remove the byte order mark before it")
            );
            return problems.ConvertAll(problem => TerminalText.Escape($"{directory.Config}: {problem}"));
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            return [e.Message];
        }
    }

    /// <summary>The networks and addresses of this machine with which the virtual IP collides.</summary>
    internal IEnumerable<string> VirtualIPConflicts() =>
        AddressConflicts(new ApiObject { { VirtualIPKey, ValueOf(VirtualIPKey) } }).Select(c => c.Problem);

    private (MachineConfig Config, List<string> Problems) Validate(InputDocument document)
    {
        var root = (ApiObject)document.Root;
        var config = this;
        var problems = document.Duplicates.Select(duplicate => duplicate.ToString()).ToList();
        foreach (var (key, _) in root)
        {
            try
            {
                config = config.WithChecked(root, key);
            }
            catch (ConfigurationException e)
            {
                problems.Add($"line {document.LineOf(root, key)}: {e.Message}");
            }
        }

        problems.AddRange(
            config.AddressConflicts(root).Select(c => $"line {document.LineOf(root, c.Key)}: {c.Key} {c.Problem}")
        );
        problems.AddRange(config.Contradictions());
        if (problems.Count > MaxReportedProblems)
        {
            problems = [.. problems.Take(MaxReportedProblems), $"and {problems.Count - MaxReportedProblems} more"];
        }

        return (config, problems);
    }

    private MachineConfig WithChecked(ApiObject root, string key)
    {
        if (!IsKnown(key))
        {
            var plain = string.Concat(key.Where(char.IsAsciiLetterOrDigit));
            var similar = Array.Find(s_settings, s => s.Key.Equals(plain, StringComparison.OrdinalIgnoreCase));
            var hint = similar is null ? "" : $" (did you mean \"{similar.Key}\"?)";
            throw new ConfigurationException($"unknown field \"{key}\"{hint}");
        }

        if (Array.Find(s_settings, s => s.Key == key && s.Scope != Scope.State) is not { } setting)
        {
            return this;
        }

        var changed = With(root, [setting]);
        return setting.Syntax.FindMistake(setting.Syntax.Normalize(root[key])) is { } mistake
            ? throw InvalidValue(root, key, mistake)
            : changed;
    }

    private IEnumerable<(string Key, string Problem)> AddressConflicts(ApiObject root)
    {
        (string, IPAddress?)[] addresses =
        [
            ("virtualIP", VirtualIP),
            ("advertiseAddress", AdvertiseAddress),
            ("secondAddress", SecondAddress),
        ];
        (string, AddressRanges)[] cidrs = [("podCIDR", PodRanges), ("serviceCIDR", ServiceRanges)];
        foreach (var (key, address) in addresses)
        {
            foreach (var (cidrKey, ranges) in cidrs)
            {
                // A joining machine's file names no CIDRs, and its cluster may not use the defaults.
                var isCidrKnown = key == "virtualIP" || root[cidrKey] is not null;
                if (isCidrKnown && root[key] is not null && address is not null && ranges.Contains(address))
                {
                    yield return (key, $"{address} is inside {cidrKey} {ranges}: change one of them");
                }
            }
        }

        if (VirtualIP is { } virtualIP && (virtualIP.Equals(AdvertiseAddress) || virtualIP.Equals(SecondAddress)))
        {
            yield return ("virtualIP", $"{virtualIP} is this machine's own address: choose an unused one");
        }
    }

    private static ConfigurationException InvalidValue(ApiObject root, string key, string reason) =>
        new($"{key}: invalid value{(IsSecret(key) ? "" : $" {root[key]}")}: {reason.TrimEnd('.')}");

    private static bool IsSecret(string key) => s_settings.Any(s => s.Key == key && s.IsSecret);
}
