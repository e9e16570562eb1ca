using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Component.Lifetime;
using Trireme.Kubelet;
using Trireme.Kubelet.Backups;
using Trireme.Kubelet.Server;

namespace Trireme.Bench.Backup;

/// <summary>The node's side: the kubelet's endpoints for volumes, over TLS.</summary>
internal static class NodeHost
{
    public static KubeletPaths PathsOf(string root) => new(root, "");

    /// <summary>Prints its address and its certificate's hash, and serves until standard input ends.</summary>
    public static async Task<bool> ServeAsync(string root)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var now = DateTimeOffset.UtcNow;
        using var certificate = new CertificateRequest("CN=node", key, HashAlgorithmName.SHA256).CreateSelfSigned(
            now,
            now.AddDays(1)
        );
        var builder = Listening.CreateBuilder(NullLoggerFactory.Instance, TimeProvider.System);
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.Limits.MinResponseDataRate = null;
            kestrel.Limits.MinRequestBodyDataRate = null;
            kestrel.Limits.MaxRequestBodySize = null;
            kestrel.Listen(IPAddress.Loopback, 0, listen =>
                listen.UseHttps(certificate).Protocols = HttpProtocols.Http1
            );
        });
        builder.Services.AddSingleton<IMemoryPoolFactory<byte>>(new LargeBlocks());
        await using var app = builder.Build();
        var paths = PathsOf(root);
        var volumes = new VolumeEndpoints(
            new(
                new(paths.LocalVolumes, new(new() { NodeName = "bench", EvictionThresholds = [] })),
                paths,
                TimeProvider.System
            )
        );
        app.Run(http =>
            http.Request.Path.Value!.Split('/') switch
            {
                [_, "find", var name] => volumes.FindAsync(http, name),
                [_, "export", var name] => volumes.ExportAsync(http, name),
                [_, "fill", var name] => volumes.FillAsync(http, name),
                _ => throw new NotSupportedException(http.Request.Path),
            }
        );
        await app.StartAsync();
        Console.WriteLine($"{app.Urls.Single()} {certificate.GetCertHashString()}");
        await Console.In.ReadToEndAsync();
        return true;
    }
}
