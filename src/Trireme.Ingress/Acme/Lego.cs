using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api.Documents;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Ingress.Acme;

/// <summary>A certificate chain and its key, in PEM.</summary>
internal sealed record IssuedCertificate(byte[] Chain, byte[] Key);

/// <summary>Runs lego, the ACME client, for one order. It keeps no state between orders.</summary>
/// <param name="options">The account.</param>
/// <param name="folder">A directory that exists only during an order, and then holds keys.</param>
internal sealed class Lego(AcmeOptions options, string folder)
{
    /// <summary>Variables that take precedence over the environment file. A null value removes one.</summary>
    public Dictionary<string, string?> Overrides { get; } = new() { ["LEGO_LOG_FORMAT"] = "text" };

    private string AccountFolder =>
        Path.Combine(folder, "accounts", options.Server.Authority.Replace(':', '_'), options.Email);

    private string KeyName => $"{options.Email}.key";

    /// <summary>A key in the only form that both versions of lego read.</summary>
    public static byte[] ExportAccountKey(ECDsa key) => Encoding.ASCII.GetBytes(key.ExportECPrivateKeyPem());

    /// <summary>Null if lego is missing, or of another version.</summary>
    public async Task<LegoVersion?> FindVersionAsync(CancellationToken cancellationToken)
    {
        // Debian's build prints no version. Version 5 has moved this flag behind the command.
        if (await ListsFlagAsync("--help"))
        {
            return LegoVersion.Four;
        }

        return await ListsFlagAsync("run", "--help") ? LegoVersion.Five : null;

        async Task<bool> ListsFlagAsync(params string[] arguments)
        {
            var process = new ChildProcess(options.Program, arguments, TimeSpan.FromMinutes(1));
            var help = await process.RunAsync(cancellationToken);
            return help.Output.Contains("--accept-tos", StringComparison.Ordinal);
        }
    }

    /// <summary>Finds what would fail before the CA is asked, so that it does not count as an order.</summary>
    /// <exception cref="ConfigurationException">lego or its environment cannot be used.</exception>
    public async Task<LegoVersion> CheckAsync(CancellationToken cancellationToken)
    {
        _ = ReadEnvironment();
        return await FindVersionAsync(cancellationToken)
            ?? throw new ConfigurationException("every server needs lego 4 or 5: run 'apt-get install lego' there");
    }

    /// <exception cref="LegoException">The order failed.</exception>
    public Task<IssuedCertificate> OrderAsync(
        LegoVersion version,
        byte[] accountKey,
        IReadOnlyList<string> hosts,
        Challenge challenge,
        CancellationToken cancellationToken
    ) =>
        InFolderAsync(async () =>
        {
            await WriteAccountAsync(version, accountKey, cancellationToken);
            var arguments = new LegoArguments(options, folder);
            var ownKey = LegoArguments.NeedsRequest(version, hosts)
                ? await WriteRequestAsync(arguments.RequestFile, hosts, cancellationToken)
                : null;
            await RunAsync(
                arguments.Order(version, hosts, challenge),
                TimeSpan.FromMinutes(challenge == Challenge.Dns ? 30 : 3),
                cancellationToken
            );

            // Not cancelled from here on: the CA has counted the certificate.
            var record = Directory.GetFiles(Path.Combine(folder, "certificates"), "*.json")[0];
            return new IssuedCertificate(
                await File.ReadAllBytesAsync(Path.ChangeExtension(record, ".crt"), CancellationToken.None),
                ownKey ?? await File.ReadAllBytesAsync(Path.ChangeExtension(record, ".key"), CancellationToken.None)
            );
        });

    /// <summary>Opens an account and returns its key. Version 5 registers only keys that it has made itself.</summary>
    /// <exception cref="LegoException">The registration failed.</exception>
    public Task<byte[]> RegisterAsync(CancellationToken cancellationToken) =>
        InFolderAsync(async () =>
        {
            await RunAsync(new LegoArguments(options, folder).Register(), TimeSpan.FromMinutes(3), cancellationToken);
            using var key = ECDsa.Create();
            key.ImportFromPem(await File.ReadAllTextAsync(Path.Combine(AccountFolder, KeyName), cancellationToken));
            return ExportAccountKey(key);
        });

    /// <summary>Writes a signing request without a common name, and returns its key.</summary>
    private static async Task<byte[]> WriteRequestAsync(
        string path,
        IReadOnlyList<string> hosts,
        CancellationToken cancellationToken
    )
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var names = new SubjectAlternativeNameBuilder();
        hosts.ToList().ForEach(names.AddDnsName);
        var request = new CertificateRequest("", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(names.Build(critical: true));
        await File.WriteAllTextAsync(path, request.CreateSigningRequestPem(), cancellationToken);
        return Encoding.ASCII.GetBytes(key.ExportECPrivateKeyPem());
    }

    private async Task<T> InFolderAsync<T>(Func<Task<T>> work)
    {
        try
        {
            RemoveFolder();
            Directory.CreateDirectory(
                folder,
                UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute
            );
            return await work();
        }
        catch (Exception error) when (error is IOException or ConfigurationException)
        {
            throw new LegoException(error.Message);
        }
        finally
        {
            RemoveFolder();
        }
    }

    private async Task RunAsync(string[] arguments, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var process = new ChildProcess(options.Program, arguments, timeout);
        var environment = ReadEnvironment();
        foreach (var (name, value) in environment)
        {
            process.Environment[name] = value;
        }

        foreach (var (name, value) in Overrides)
        {
            process.Environment[name] = value;
        }

        var result = await process.RunAsync(cancellationToken);
        if (!result.Succeeded)
        {
            throw LegoException.From(result, environment.Values);
        }
    }

    // Version 4 registers a key that has no account file, and the CA returns the account if it has one already.
    // Version 5 would replace such a key. With an account file that has no registration, it looks the key up.
    private async Task WriteAccountAsync(LegoVersion version, byte[] accountKey, CancellationToken cancellationToken)
    {
        var keys = version == LegoVersion.Four ? Path.Combine(AccountFolder, "keys") : AccountFolder;
        Directory.CreateDirectory(keys);
        await File.WriteAllBytesAsync(Path.Combine(keys, KeyName), accountKey, cancellationToken);
        if (version == LegoVersion.Five)
        {
            var account = new JsonObject { ["email"] = options.Email, ["keyType"] = "EC256" };
            var path = Path.Combine(AccountFolder, "account.json");
            await File.WriteAllTextAsync(path, account.ToJsonString(), cancellationToken);
        }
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
}
