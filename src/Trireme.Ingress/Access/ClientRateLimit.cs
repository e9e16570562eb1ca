using System.Net;
using Trireme.Primitives;

namespace Trireme.Ingress.Access;

/// <summary>A token bucket for each recent client of one Ingress. Thread-safe.</summary>
internal sealed class ClientRateLimit(double perSecond, int burst, TimeProvider time)
{
    private readonly Lock _lock = new();
    private readonly RecentlyUsed<IPAddress, RateLimiter> _clients = new(32768);

    public bool TryAcquire(IPAddress client)
    {
        lock (_lock)
        {
            if (!_clients.TryGet(client, out var bucket))
            {
                bucket = new RateLimiter(perSecond, burst, time);
                _clients.Set(client, bucket);
            }

            return bucket.TryAcquire();
        }
    }
}
