using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.ApiServer.Authn;
using Trireme.Component.Certificates;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Authn;

public sealed class ExpiredCertificateTests
{
    [Theory]
    [InlineData("CN=system:node:off, O=system:nodes", 100, true)]
    [InlineData("CN=system:node:off, O=system:nodes", -1, false)]
    [InlineData("CN=system:node:other, O=system:nodes", 100, false)]
    [InlineData("CN=system:node:off, O=system:masters", 100, false)]
    [InlineData("CN=off, O=system:nodes", 100, false)]
    public async Task Only_a_node_that_was_valid_at_the_shutdown_is_accepted_and_only_during_the_start(
        string subject,
        int daysLeftAtShutdown,
        bool isAccepted
    )
    {
        var time = new FakeTimeProvider(new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero));
        DateTimeOffset? shutdown = time.GetUtcNow().AddDays(-400);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=ca", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        using var authority = request.CreateSelfSigned(shutdown.Value.AddYears(-2), shutdown.Value.AddYears(8));
        using var certificate = new CertificateRequest(subject, key, HashAlgorithmName.SHA256).Create(
            authority,
            shutdown.Value.AddYears(-1),
            shutdown.Value.AddDays(daysLeftAtShutdown),
            [1]
        );
        using var directory = new TempDirectory();
        await File.WriteAllTextAsync(
            directory["ca.crt"],
            authority.ExportCertificatePem(),
            TestContext.Current.CancellationToken
        );
        var authenticator = new ClientCertificateAuthenticator(
            new CertificateAuthorityFile(directory["ca.crt"], time, NullLogger.Instance),
            time
        )
        {
            NodeOffSince = node => node == "off" ? shutdown : null,
        };
        var http = new DefaultHttpContext { Connection = { ClientCertificate = certificate } };

        Assert.Equal(isAccepted, await IsAcceptedAsync());

        shutdown = null;
        time.Advance(TimeSpan.FromSeconds(10));
        Assert.False(await IsAcceptedAsync());

        async Task<bool> IsAcceptedAsync() =>
            (await authenticator.AuthenticateAsync(http, TestContext.Current.CancellationToken)).User is not null;
    }
}
