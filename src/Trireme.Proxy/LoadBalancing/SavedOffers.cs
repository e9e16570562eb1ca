using System.Globalization;
using System.Net;
using System.Text;
using Trireme.Api.Validation;
using Trireme.Primitives;

namespace Trireme.Proxy.LoadBalancing;

/// <summary>The offers on disk, for a start while no API server answers, and what was held when the last process ended.</summary>
/// <param name="folder">Where they are kept; null keeps none.</param>
/// <param name="time">Clock.</param>
internal sealed class SavedOffers(string? folder, TimeProvider time)
{
    private const string Offers = "load-balancer-offers";
    private const string Held = "load-balancer-held";

    /// <exception cref="IOException">They cannot be read.</exception>
    public IReadOnlyList<Offer> ReadOffers() => [.. Read(Offers).Select(line => new Offer(line.Address, line.Number < 0 ? null : (int)line.Number, line.Flag))];

    /// <summary>Nothing when that process ended so long ago that others have taken its place.</summary>
    /// <exception cref="IOException">It cannot be read.</exception>
    public IReadOnlyList<Claim> ReadHeld() => folder is null || (time.GetUtcNow() - File.GetLastWriteTimeUtc(Path.Combine(folder, Held))).Duration() > AddressElection.Silence ? []
        : [.. Read(Held).Select(line => new Claim(line.Address, (uint)line.Number, Stance.Holds))];

    /// <exception cref="IOException">They cannot be written.</exception>
    public void Write(IEnumerable<Offer> offers) => Write(Offers, offers.Select(o => (o.Address, (long)(o.Rank ?? -1), o.NeedsIngress)));

    /// <exception cref="IOException">It cannot be written.</exception>
    public void Write(IEnumerable<Claim> held) => Write(Held, held.Select(c => (c.Address, (long)c.Term, false)));

    private IEnumerable<(IPAddress Address, long Number, bool Flag)> Read(string name)
    {
        foreach (var line in folder is not null && File.Exists(Path.Combine(folder, name)) ? File.ReadAllLines(Path.Combine(folder, name)) : [])
        {
            if (line.Split(' ') is [var first, var second, var flag] && AddressRules.TryParse(first, out var address) && long.TryParse(second, CultureInfo.InvariantCulture, out var number))
            {
                yield return (address, number, flag == bool.TrueString);
            }
        }
    }

    private void Write(string name, IEnumerable<(IPAddress Address, long Number, bool Flag)> lines)
    {
        if (folder is not null)
        {
            var text = string.Concat(lines.Select(l => string.Create(CultureInfo.InvariantCulture, $"{l.Address} {l.Number} {l.Flag}\n")));
            AtomicFile.Write(Path.Combine(folder, name), Encoding.UTF8.GetBytes(text), durable: false);
        }
    }
}
