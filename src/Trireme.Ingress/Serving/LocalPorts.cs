using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Primitives;

namespace Trireme.Ingress.Serving;

/// <summary>Which port of the machine a door gets: the one that it had before a restart, since the nodes' rules lead there.</summary>
/// <remarks>Noted in a file, not read from the EndpointSlices: who may change those in his namespace could claim another's port, and get his requests.</remarks>
internal sealed class LocalPorts
{
    private const int First = Ports.FirstOfIngress, Count = Ports.CountOfIngress;

    private readonly string? _file;
    private readonly ILogger _logger;
    private Dictionary<string, int> _noted = [];

    /// <param name="folder">Null notes nothing.</param>
    /// <param name="logger">Is told when the disk fails.</param>
    public LocalPorts(string? folder, ILogger logger)
    {
        (_file, _logger) = (folder is null ? null : Path.Combine(folder, "ports"), logger);
        try
        {
            foreach (var line in File.Exists(_file) ? File.ReadAllLines(_file) : [])
            {
                if (line.Split(' ') is [var key, var text] && int.TryParse(text, CultureInfo.InvariantCulture, out var port) && port is >= First and < First + Count)
                {
                    _noted[key] = port;
                }
            }
        }
        catch (IOException e)
        {
            logger.LogWarning("Failed to load the saved ports, allocating new ones: {Reason}", e.Message);
        }
    }

    /// <summary>Ports to try, the best first. They follow from the door's name, so that one which was just given up is hardly ever the next door's.</summary>
    public IEnumerable<int> For(string key)
    {
        var start = BitConverter.ToUInt16(SHA256.HashData(Encoding.UTF8.GetBytes(key)));
        var free = Enumerable.Range(start, Count).Select(i => First + (i % Count)).Where(port => !_noted.ContainsValue(port));
        return _noted.TryGetValue(key, out var noted) ? free.Prepend(noted) : free;
    }

    /// <param name="ports">The doors that are open.</param>
    /// <param name="areAll">Whether the others are gone, and not just unknown so far.</param>
    public void Note(IEnumerable<KeyValuePair<string, int>> ports, bool areAll)
    {
        var noted = ports.Concat(areAll ? [] : _noted).DistinctBy(p => p.Key).ToDictionary();
        var isSame = noted.Count == _noted.Count && !noted.Except(_noted).Any();
        _noted = noted;
        if (isSame || _file is null)
        {
            return;
        }

        try
        {
            var text = string.Concat(noted.Select(p => string.Create(CultureInfo.InvariantCulture, $"{p.Key} {p.Value}\n")));
            AtomicFile.Write(_file, Encoding.UTF8.GetBytes(text), durable: false);
        }
        catch (IOException e)
        {
            _logger.LogWarning("Failed to save the ports, so they may change after a restart: {Reason}", e.Message);
        }
    }
}
