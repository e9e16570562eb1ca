using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Trireme.Api;

namespace Trireme.Simulation.Scenarios;

/// <summary>The files without which an API server does not start; the same for all runs. A user's token is his name.</summary>
internal sealed class Credentials : IDisposable
{
    public const string Admin = "admin";
    public const string Manager = "system:kube-controller-manager";
    public const string Scheduler = "system:kube-scheduler";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("trireme-simulation-");

    public Credentials()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest("CN=api", key, HashAlgorithmName.SHA256).CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(100));
        File.WriteAllLines(Pair, [certificate.ExportCertificatePem(), key.ExportPkcs8PrivateKeyPem()]);
        File.WriteAllLines(
            Tokens,
            [Line(Admin, "system:masters"), Line(Manager, ""), Line(Scheduler, ""), .. Nodes.Select(node => Line(WellKnownUsers.NodePrefix + node, WellKnownUsers.Nodes))]);

        static string Line(string user, string group) => $"{user},{user},{user},{group}";
    }

    public static IReadOnlyList<string> Nodes { get; } = ["node-1", "node-2", "node-3", "node-4", "node-5"];

    /// <summary>Certificate and key. Nobody is ever shown it.</summary>
    public string Pair => Path.Combine(_directory.FullName, "pair.pem");

    public string Tokens => Path.Combine(_directory.FullName, "tokens.csv");

    public void Dispose() => _directory.Delete(recursive: true);
}
