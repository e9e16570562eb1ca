using System.Security.Cryptography;
using System.Text;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Certificates.V1beta1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.RootCa;

/// <summary>Publishes the API servers' CA as the only ClusterTrustBundle of its signer.</summary>
internal sealed class TrustBundlePublisher : Controller
{
    private const string Signer = WellKnownSigners.ApiServerServing;
    private static readonly NamespacedName s_key = new("", Signer);

    // CA rotation changes the file, which no API event announces.
    private static readonly TimeSpan s_recheck = TimeSpan.FromSeconds(10);

    private readonly ISharedInformer<ClusterTrustBundle> _bundles;
    private readonly string _caFile;

    public TrustBundlePublisher(ControllerContext context, string caFile)
        : base("kube-apiserver-serving-clustertrustbundle-publisher-controller", context, 1)
    {
        _caFile = caFile;
        _bundles = context.Informers.Filtered<ClusterTrustBundle>(
            null,
            new() { FieldSelector = $"spec.signerName={Signer}" }
        );
        _bundles.AddEventHandler(ResourceEventHandler.When<ClusterTrustBundle>(_ => true, () => Queue.Add(s_key)));
    }

    protected override void OnTermStarted() => Queue.Add(s_key);

    internal override async Task<ReconcileResult> ReconcileAsync(
        NamespacedName key,
        CancellationToken cancellationToken
    )
    {
        var pem = await File.ReadAllTextAsync(_caFile, cancellationToken);
        var hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(pem)), 0, 12);
        var name = $"{Signer.Replace('/', ':')}:{hash}";
        var current = _bundles.Indexer.Get(null, name);
        if (current?.Spec?.TrustBundle != pem)
        {
            var bundle = current?.Clone() ?? new() { Metadata = new() { Name = name } };
            bundle.Spec = new() { SignerName = Signer, TrustBundle = pem };
            await (
                current is null
                    ? Client.CreateAsync(bundle, cancellationToken)
                    : Client.UpdateAsync(bundle, cancellationToken)
            );
        }

        // Last, so that pods never see the signer without a bundle.
        foreach (var outdated in _bundles.Indexer.List().Where(bundle => bundle.Metadata.Name != name))
        {
            await Client.DeleteAsync<ClusterTrustBundle>(null, outdated.Metadata.Name!, null, cancellationToken);
        }

        return ReconcileResult.After(s_recheck);
    }
}
