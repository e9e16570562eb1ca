namespace Trireme.EndToEnd.Traffic;

/// <summary>Brings the body under the client's timeout, which the Kubernetes client applies only to headers.</summary>
/// <remarks>Otherwise a power cut between the two leaves the client waiting on a silent connection.</remarks>
internal sealed class WholeResponseHandler : DelegatingHandler
{
    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        var response = await base.SendAsync(request, cancellationToken);
        await response.Content.LoadIntoBufferAsync(cancellationToken);
        return response;
    }
}
