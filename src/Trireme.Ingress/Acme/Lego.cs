using System.Text.RegularExpressions;
using Trireme.Api.Documents;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Ingress.Acme;

/// <summary>A certificate chain and its key, in PEM.</summary>
internal sealed record IssuedCertificate(byte[] Chain, byte[] Key);

/// <summary>Runs lego, the ACME client, for one order. It keeps no state between orders.</summary>
/// <param name="options">The account.</param>
/// <param name="folder">A directory that exists only during an order, and then holds keys.</param>
internal sealed partial class Lego(AcmeOptions options, string folder)
{
    private const int MaxErrorLength = 500;

    /// <summary>Finds what would fail before the CA is asked, so that it does not count as an order.</summary>
    /// <exception cref="ConfigurationException">lego or its environment cannot be used.</exception>
    public async Task CheckAsync(CancellationToken cancellationToken)
    {
        _ = ReadEnvironment();

        // Debian's build prints no version. Version 5 has moved this flag behind the command.
        var help = await new ChildProcess("lego", ["--help"], TimeSpan.FromMinutes(1)).RunAsync(cancellationToken);
        if (!help.Output.Contains("--accept-tos", StringComparison.Ordinal))
        {
            throw new ConfigurationException("every server needs lego 4: run 'apt-get install lego' there");
        }
    }

    /// <exception cref="ConfigurationException">The order failed. The message holds no credential.</exception>
    public async Task<IssuedCertificate> OrderAsync(
        byte[] accountKey,
        IReadOnlyList<string> hosts,
        bool usesDns,
        CancellationToken cancellationToken
    )
    {
        try
        {
            await PrepareAsync(accountKey, cancellationToken);
            string[] arguments =
            [
                "--accept-tos",
                $"--path={folder}",
                $"--email={options.Email}",
                $"--server={options.Server}",
                // The first name becomes the common name, which is limited to 64 characters.
                .. hosts.OrderBy(host => host.Length).Select(host => $"--domains={host}"),
                // Nothing reads the webroot: see AcmeChallenges.
                .. usesDns ? [$"--dns={options.DnsProvider}"] : (string[])["--http", $"--http.webroot={folder}"],
                .. options.Arguments,
                "run",
            ];
            var process = new ChildProcess("lego", arguments, TimeSpan.FromMinutes(usesDns ? 30 : 3));
            var environment = ReadEnvironment();
            foreach (var (name, value) in environment)
            {
                process.Environment[name] = value;
            }

            var result = await process.RunAsync(cancellationToken);
            if (!result.Succeeded)
            {
                throw new ConfigurationException(Explain(result, environment.Values));
            }

            // Not cancelled from here on: the CA has counted the certificate.
            var key = Directory.GetFiles(Path.Combine(folder, "certificates"), "*.key")[0];
            return new(
                await File.ReadAllBytesAsync(Path.ChangeExtension(key, ".crt"), CancellationToken.None),
                await File.ReadAllBytesAsync(key, CancellationToken.None)
            );
        }
        catch (IOException error)
        {
            throw new ConfigurationException(error.Message);
        }
        finally
        {
            RemoveFolder();
        }
    }

    private static string Explain(ProcessResult result, IEnumerable<string> secrets)
    {
        var lines = (result.Error ?? "")
            .Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
            .Where(line => !Progress().IsMatch(line))
            .Select(line => Preamble().Replace(line, ""));
        var text = secrets
            .Where(secret => secret.Length >= 8)
            .Aggregate(string.Join(' ', lines).Trim(), (all, secret) =>
                all.Replace(secret, "(hidden)", StringComparison.Ordinal)
            );
        return string.Concat(text.EnumerateRunes().Take(MaxErrorLength));
    }

    // With a key and no account file, lego registers that key. The CA then returns the account that it already has.
    private async Task PrepareAsync(byte[] accountKey, CancellationToken cancellationToken)
    {
        RemoveFolder();
        Directory.CreateDirectory(folder, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        var keys = Path.Combine(folder, "accounts", options.Server.Authority.Replace(':', '_'), options.Email, "keys");
        Directory.CreateDirectory(keys);
        await File.WriteAllBytesAsync(Path.Combine(keys, $"{options.Email}.key"), accountKey, cancellationToken);
    }

    private void RemoveFolder()
    {
        if (Directory.Exists(folder))
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    private Dictionary<string, string> ReadEnvironment() =>
        File.Exists(options.EnvironmentFile)
            ? EnvironmentFile.Parse(InputFile.Read(options.EnvironmentFile), "acmeEnvironment")
            : [];

    [GeneratedRegex(@"^\S+ \S+ (\[INFO\]|\[WARN\])")]
    private static partial Regex Progress();

    [GeneratedRegex(
        @"^\d{4}/\d\d/\d\d \S+ (Could not obtain certificates:)?|error: one or more domains had a problem:"
    )]
    private static partial Regex Preamble();
}
