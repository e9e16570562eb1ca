using Trireme.Api;
using Trireme.Api.Models.Certificates.V1beta1;
using Trireme.Controllers.CertificateSigning;
using Trireme.Controllers.RootCa;
using Trireme.TestKit;

namespace Trireme.Controllers.Tests.CertificateSigning;

public sealed class GatedControllerTests
{
    [Fact]
    public async Task A_pod_certificate_request_is_deleted_after_15_minutes()
    {
        await using var harness = new ControllerHarness(new() { FeatureGates = FeatureGates.PodCertificates });
        harness.Add(c => new PodCertificateRequestCleaner(c));
        await harness.StartAsync();
        await harness.Api.CreateAsync(TestSigner.NewRequest(), harness.Token);

        await harness.StaysAsync(Exists, TimeSpan.FromMinutes(12), TimeSpan.FromMinutes(2));
        await harness.UntilAsync(() => !Exists(), TimeSpan.FromMinutes(1));

        bool Exists() => harness.Api.PeekAll<PodCertificateRequest>().Count == 1;
    }

    [Fact]
    public async Task The_serving_bundle_follows_the_CA_file_and_returns_after_deletion()
    {
        using var directory = new TempDirectory();
        var (file, pem) = (Path.Combine(directory.Path, "ca.crt"), TestSigner.NewCaPem());
        await using var harness = new ControllerHarness(new() { FeatureGates = FeatureGates.TrustBundles });
        await File.WriteAllTextAsync(file, pem, harness.Token);
        harness.Add(c => new TrustBundlePublisher(c, file));
        await harness.StartAsync();
        await harness.UntilAsync(IsPublished);

        pem += TestSigner.NewCaPem();
        await File.WriteAllTextAsync(file, pem, harness.Token);
        await harness.UntilAsync(IsPublished, TimeSpan.FromSeconds(5));

        harness.Api.Remove<ClusterTrustBundle>(null, harness.Api.PeekAll<ClusterTrustBundle>()[0].Metadata.Name!);
        await harness.UntilAsync(IsPublished);

        bool IsPublished() => harness.Api.PeekAll<ClusterTrustBundle>() is [var only] && only.Spec!.TrustBundle == pem;
    }
}
