using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Ingress.Serving;
using Trireme.Primitives;

namespace Trireme.Ingress.Acme;

/// <summary>How a <see cref="DnsTrial"/> ended that found no mistake.</summary>
public enum DnsTrialResult
{
    Passed,
    LegoIsMissing,
}

/// <summary>Tries whether lego accepts the further flags, and has the DNS provider, if any, and its credentials.</summary>
/// <remarks>
/// lego has no command for that, and its help lists providers that the build lacks. But it sets the provider up between
/// reading a CA's directory and its next request. So it is sent to a CA on loopback that has nothing but a directory.
/// </remarks>
public sealed class DnsTrial(AcmeOptions options, TimeProvider time)
{
    private const string DirectoryPath = "/directory";

    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(1);

    private volatile bool _hasGoneOn;

    /// <exception cref="ConfigurationException">lego cannot use the settings.</exception>
    public async Task<DnsTrialResult> RunAsync(CancellationToken cancellationToken)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = NewCertificate(key);
        ListenOptions? listener = null;
        var server = await WebServer.StartAsync(
            kestrel => kestrel.Listen(IPAddress.Loopback, 0, listen => listener = listen.UseHttps(certificate)),
            withHttp3: false,
            AnswerAsync,
            NullLoggerFactory.Instance,
            time,
            cancellationToken
        );
        var folder = Directory.CreateTempSubdirectory("trireme-acme-").FullName;
        try
        {
            var authority = Path.Combine(folder, "ca.crt");
            await File.WriteAllTextAsync(authority, certificate.ExportCertificatePem(), cancellationToken);
            var url = new UriBuilder("https", $"{IPAddress.Loopback}", listener!.IPEndPoint!.Port, DirectoryPath);
            var flags = options.Arguments.Where(flag => LegoArguments.NameOf(flag) != "--server");
            var lego = new Lego(options with { Server = url.Uri, Arguments = [.. flags] }, Path.Combine(folder, "lego"))
            {
                Overrides = { ["LEGO_CA_CERTIFICATES"] = authority, ["LEGO_CA_SERVER_NAME"] = null },
            };
            if (await lego.FindVersionAsync(cancellationToken) is not { } version)
            {
                return DnsTrialResult.LegoIsMissing;
            }

            await OrderAsync(lego, version, Lego.ExportAccountKey(key), cancellationToken);
            return DnsTrialResult.Passed;
        }
        finally
        {
            await server.StopAsync(new CancellationToken(canceled: true));
            Directory.Delete(folder, recursive: true);
        }
    }

    private async Task OrderAsync(Lego lego, LegoVersion version, byte[] key, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(s_timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            var challenge = options.DnsProvider is null ? Challenge.Http : Challenge.Dns;
            await lego.OrderAsync(version, key, ["trial.invalid"], challenge, either.Token);
        }
        catch (Exception error)
            when (error is LegoException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            if (!_hasGoneOn)
            {
                var reason = error is LegoException ? error.Message : "it did not answer within a minute";
                var subject = options.DnsProvider is { } provider ? $"the DNS provider {provider}" : "acmeArgs";
                throw new ConfigurationException($"lego cannot use {subject}: {reason}");
            }
        }
    }

    private Task AnswerAsync(HttpContext http)
    {
        if (http.Request.Path.Value != DirectoryPath)
        {
            _hasGoneOn = true;
            http.Response.StatusCode = StatusCodes.Status400BadRequest;
            return Task.CompletedTask;
        }

        var next = $"https://{IPAddress.Loopback}:{http.Connection.LocalPort}/next";
        return http.Response.WriteAsync(
            $$"""{"newNonce": "{{next}}", "newAccount": "{{next}}", "newOrder": "{{next}}"}""",
            http.RequestAborted
        );
    }

    private X509Certificate2 NewCertificate(ECDsa key)
    {
        var request = new CertificateRequest("CN=trial", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        return request.CreateSelfSigned(time.GetUtcNow().AddHours(-1), time.GetUtcNow().AddHours(1));
    }
}
