using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Serialization;
using Trireme.Cluster.Packaging;
using Trireme.Cluster.Upgrades;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Operations;

/// <summary><c>trireme upgrade trust</c>: the keys that may sign a cluster's upgrades.</summary>
internal static class UpgradeTrustCommand
{
    private const string NoKeys = "The cluster trusts no key, so upgrades need no signature";

    public static Command Create() =>
        new("trust", "Manage the public keys that must sign this cluster's upgrades") { Add(), List(), Remove() };

    private static Command Add()
    {
        var file = new Argument<string>("FILE") { Description = "Public key in PEM format, or - for standard input" };
        return OnServer(
            new("add", "Trust a key, and refuse unsigned upgrades from now on") { file },
            async (parsed, trust, cancellationToken) =>
            {
                var key = Interruption.ReadInput(() => ReleaseKey.Read(parsed.GetRequiredValue(file)));
                await trust.AddAsync(key, cancellationToken);
                Console.WriteLine($"The cluster trusts the key {key.Fingerprint}. Upgrades need a signed release");
            }
        );
    }

    private static Command List()
    {
        var output = ScriptOutput.Flag();
        return OnServer(
            new("list", "List the fingerprints of the trusted keys") { output },
            async (parsed, trust, cancellationToken) =>
            {
                var keys = await trust.ReadAsync(cancellationToken);
                var format = parsed.GetRequiredValue(output);
                if (format == "table")
                {
                    Console.WriteLine(
                        keys.Count == 0 ? NoKeys : string.Join('\n', keys.Select(key => key.Fingerprint))
                    );
                }
                else
                {
                    ScriptOutput.Write(
                        JsonSerializer.Serialize(new TrustedKeys(keys), TrustedKeysJson.Default.TrustedKeys),
                        format
                    );
                }
            }
        );
    }

    private static Command Remove()
    {
        var fingerprint = new Argument<string>("FINGERPRINT") { Description = "As shown by 'upgrade trust list'" };
        return OnServer(
            new("remove", "Stop trusting a key; without keys, upgrades need no signature") { fingerprint },
            async (parsed, trust, cancellationToken) =>
            {
                await trust.RemoveAsync(parsed.GetRequiredValue(fingerprint), cancellationToken);
                var keys = await trust.ReadAsync(cancellationToken);
                Console.WriteLine(keys.Count == 0 ? $"Removed the key. {NoKeys}" : "Removed the key");
            }
        );
    }

    private static Command OnServer(Command command, Func<ParseResult, ReleaseTrust, CancellationToken, Task> action)
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var verbosity = ComponentFlags.Verbosity();
        command.Add(dataDirectory);
        command.Add(verbosity);
        return command.Runs(
            async (parsed, cancellationToken) =>
            {
                using var context = UpgradeCommand.Open(parsed, dataDirectory, verbosity);
                await action(parsed, new ReleaseTrust(context.Admin()), cancellationToken);
                return ExitCode.Done;
            }
        );
    }
}

/// <summary>The JSON of <c>trireme upgrade trust list</c>; fields are only ever added.</summary>
internal sealed record TrustedKeys(IReadOnlyList<ReleaseKey> Keys);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(TrustedKeys))]
internal sealed partial class TrustedKeysJson : JsonSerializerContext;
