using System.Net.Security;
using Trireme.Ingress.Scheduling;

namespace Trireme.Ingress.Backends;

/// <summary>TLS to a backend, with access to the connection below it.</summary>
internal sealed class BackendTlsStream(Stream transport) : SslStream(new ThreadPoolStream(transport))
{
    public Stream Transport { get; } = transport;
}
