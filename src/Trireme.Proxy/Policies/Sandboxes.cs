using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Validation;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Policies;

/// <summary>The network of a pod on this node.</summary>
/// <param name="Pod">Whose it is, see <see cref="Identify"/>.</param>
/// <param name="Port">Name of its cable's end on the bridge.</param>
/// <param name="Addresses">Its addresses.</param>
internal sealed record Sandbox(string Pod, string Port, IReadOnlyList<Address> Addresses)
{
    /// <summary>Whose it is if that is a static pod.</summary>
    public string Mirror => Pod[..(Pod.LastIndexOf('/') + 1)];

    /// <summary>One text for a pod.</summary>
    public static string Identify(string? @namespace, string? name, string? uid) => $"{@namespace}/{name}/{uid}";
}

/// <summary>The sandboxes of this node, by the notes that the runtime keeps of what the network plugins did. Those are written before a pod's first container starts, and need no API.</summary>
/// <remarks>Format: <c>cniCacheV1</c> of libcni. Notes outlive a power cut, and machines of a lab share the folder: one counts while its port is on the bridge.</remarks>
/// <param name="folder">Where the notes are.</param>
/// <param name="run">Runs <c>ip</c>.</param>
/// <param name="changed">Called, on any thread, when a note has come or gone.</param>
/// <param name="logger">Logs.</param>
internal sealed class Sandboxes(string folder, RunProgram run, Action changed, ILogger logger) : IDisposable
{
    // Of any network: behind Multus, the runtime files our result under that name.
    private const string OfOurNetwork = "*-eth0";

    private Dictionary<string, Sandbox[]> _notes = [];
    private IReadOnlyList<Sandbox> _present = [];
    private FileSystemWatcher? _watcher;
    private bool _complained;
    private bool _hasListingFailed;

    /// <summary>Those that there are, the newest first; those from before when that cannot be told. From now on changes are told.</summary>
    /// <param name="thorough">Whether the bridge is looked at also when the notes are the same as before.</param>
    /// <param name="cancellationToken">Stops.</param>
    public async Task<IReadOnlyList<Sandbox>> ReadAsync(bool thorough, CancellationToken cancellationToken)
    {
        Try(Watch);
        var before = _notes;
        Try(() => _notes = Directory.EnumerateFiles(folder, OfOurNetwork).Select(path => (path, note: before.GetValueOrDefault(path) ?? Parse(path)))
            .Where(n => n.note is not null).ToDictionary(n => n.path, n => n.note!, StringComparer.Ordinal));
        if (thorough || _hasListingFailed || _notes.Count != before.Count || !_notes.Keys.All(before.ContainsKey))
        {
            // 7: veth90c437e5@if2: <BROADCAST,...
            var (complaint, links) = await run("ip", ["-o", "link", "show", "master", CniConfig.Bridge], null, cancellationToken);
            _hasListingFailed = complaint is not null;
            if (_hasListingFailed)
            {
                return _present;
            }

            var ports = links.Split('\n').Select(line => line.Split(':', '@') is [_, var name, ..] ? name.Trim() : "").ToHashSet(StringComparer.Ordinal);
            _present = [.. _notes.SelectMany(n => n.Value.Where(s => ports.Contains(s.Port)).Select(s => (s, File.GetLastWriteTimeUtc(n.Key)))).OrderByDescending(n => n.Item2).Select(n => n.s)];
        }

        return _present;
    }

    /// <summary>Changes are told no more, until the next reading.</summary>
    public void Rest()
    {
        _watcher?.Dispose();
        (_watcher, _notes, _present) = (null, [], []);
    }

    public void Dispose() => Rest();

    /// <summary>One for each interface of the node that it names; null for a note that is not written yet, or gone.</summary>
    private static Sandbox[]? Parse(string path)
    {
        try
        {
            using var note = JsonDocument.Parse(File.ReadAllBytes(path));
            var result = note.RootElement.GetProperty("result");
            var arguments = note.RootElement.GetProperty("cniArgs").EnumerateArray().ToLookup(a => a[0].GetString(), a => a[1].GetString());
            var uid = arguments["K8S_POD_UID"].FirstOrDefault();
            var pod = Sandbox.Identify(arguments["K8S_POD_NAMESPACE"].FirstOrDefault(), arguments["K8S_POD_NAME"].FirstOrDefault(), uid);
            var addresses = result.GetProperty("ips").EnumerateArray()
                .Select(ip => AddressRules.TryParse(ip.GetProperty("address").GetString()?.Split('/')[0], out var address) ? Address.Of(address) : (Address?)null).OfType<Address>().ToList();
            var ports = result.GetProperty("interfaces").EnumerateArray().Where(i => !i.TryGetProperty("sandbox", out _)).Select(i => i.GetProperty("name").GetString());
            return uid is null or "" ? [] : [.. ports.Where(p => p is { Length: > 0 and < 16 } && p.All(char.IsAsciiLetterOrDigit)).Select(p => new Sandbox(pod, p!, addresses))];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException or KeyNotFoundException or InvalidOperationException or IndexOutOfRangeException)
        {
            return null;
        }
    }

    private void Watch()
    {
        if (_watcher is null)
        {
            Directory.CreateDirectory(folder, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
            _watcher = new FileSystemWatcher(folder, OfOurNetwork);
            _watcher.Created += (_, _) => changed();
            _watcher.Changed += (_, _) => changed();
            _watcher.Renamed += (_, _) => changed();
            _watcher.Deleted += (_, _) => changed();
            _watcher.Error += (_, _) => changed();
        }

        _watcher.EnableRaisingEvents = true;
    }

    private void Try(Action step)
    {
        try
        {
            step();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            if (!_complained)
            {
                logger.LogWarning("Failed to watch {Folder}, so new pods stay isolated until the API reports their IPs: {Reason}", folder, e.Message);
            }

            _complained = true;
        }
    }
}
