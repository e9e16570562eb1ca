using Trireme.Ingress.Backends;

namespace Trireme.Ingress.Serving;

/// <summary>Sends one request as often as <see cref="Tries"/> decides, and holds the latest response.</summary>
internal interface IRequestSender
{
    /// <summary>Returns the status when the response's headers have arrived.</summary>
    /// <exception cref="HttpRequestException">It wraps a <see cref="NotConnectedException"/> if nothing was sent.</exception>
    ValueTask<int> SendAsync(Target target, CancellationToken cancellationToken);

    /// <summary>Drops the response, because another try follows.</summary>
    void Discard();
}
