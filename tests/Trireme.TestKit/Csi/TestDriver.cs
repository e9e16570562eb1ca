using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Google.Protobuf;
using Grpc.Core;
using Trireme.Kubelet.Volumes.Csi.V1;

namespace Trireme.TestKit.Csi;

/// <summary>The node's half of a CSI driver, with real mounts: a volume is a directory, or a loop device. It takes amiss whatever the specification forbids a kubelet.</summary>
/// <remarks>A test that has seen <see cref="Violations"/> fails when the driver is disposed. Nothing of it is left then.</remarks>
public sealed partial class TestDriver : IAsyncDisposable
{
    private readonly TempDirectory _home = new();
    private readonly string _root;
    private readonly int? _machine;
    private readonly ConcurrentQueue<(string Call, IMessage Request)> _calls = new();
    private readonly ConcurrentQueue<string> _violations = new();
    private readonly ConcurrentDictionary<string, bool> _busy = new();
    private readonly ConcurrentDictionary<string, string> _devices = new();

    // By the path that is mounted.
    private readonly ConcurrentDictionary<string, string> _staged = new();
    private readonly ConcurrentDictionary<string, NodePublishVolumeRequest> _published = new();

    /// <param name="kubeletRoot">The kubelet's folder.</param>
    /// <param name="name">Name of the driver.</param>
    /// <param name="machine">A process of the machine on which it mounts; null for this one.</param>
    public TestDriver(string kubeletRoot, string name = "test.trireme.dev", int? machine = null)
    {
        (_root, Name, _machine) = (kubeletRoot, name, machine);
        Directory.CreateDirectory(kubeletRoot);
        Directory.CreateSymbolicLink(_home["root"], kubeletRoot);
    }

    public string Name { get; }

    /// <summary>What it says that its name is, if not the truth.</summary>
    public string? ToldName { get; set; }

    public NodeGetInfoResponse Info { get; } = new() { NodeId = "machine-1" };

    public HashSet<Ability> Abilities { get; } = [Ability.StageUnstageVolume];

    public NodeGetVolumeStatsResponse Stats { get; } = new();

    /// <summary>Called with the name of a call and its volume before it is carried out; it may wait, or throw an <see cref="RpcException"/>.</summary>
    public Func<string, string, Task>? Before { get; set; }

    /// <summary>While true it says that it has unmounted, and has not.</summary>
    public bool Lies { get; set; }

    /// <summary>The folder in which it mounts in place of the kubelet's, as one does that leaves its container for that; null for none.</summary>
    public string? Astray { get; set; }

    /// <summary>The calls on volumes so far: <c>stage</c>, <c>publish</c>, <c>unpublish</c>, <c>unstage</c>, <c>expand</c>, <c>stats</c>.</summary>
    public IReadOnlyList<string> Calls => [.. _calls.Select(c => c.Call)];

    public IReadOnlyList<string> Violations => [.. _violations];

    /// <summary>Where it has something mounted.</summary>
    public IReadOnlyList<string> Mounts => [.. _published.Keys, .. _staged.Keys];

    /// <summary>The newest request of a kind.</summary>
    public T Last<T>()
        where T : IMessage => _calls.Select(c => c.Request).OfType<T>().Last();

    /// <summary>The directory that a volume is.</summary>
    public string DataOf(string volume) => Directory.CreateDirectory(_home["volumes/" + volume]).FullName;

    /// <summary>The file behind a volume that is a device.</summary>
    public string DiskOf(string volume) => Path.Combine(DataOf(volume), "disk");

    /// <summary>All mounts go without anybody being told.</summary>
    public async Task LosePowerAsync()
    {
        foreach (var mount in Mounts)
        {
            await UnmountAsync(mount);
        }

        _published.Clear();
        _staged.Clear();
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        await LosePowerAsync();
        foreach (var device in _devices.Values)
        {
            await RunAsync("losetup", "--detach", device);
        }

        if (Directory.Exists(Path.GetDirectoryName(DriverSocket)))
        {
            Directory.Delete(Path.GetDirectoryName(DriverSocket)!);
        }

        _home.Dispose();
        Xunit.Assert.Empty(Violations);
    }

    private async Task<IMessage> OnVolumeAsync(string call, string volume, IMessage request, Func<Task> work)
    {
        Demand(volume.Length > 0, $"{call} names no volume");
        Demand(_busy.TryAdd(volume, true), $"{call} of {volume} while another call on it is under way");
        try
        {
            _calls.Enqueue((call, request));
            await (Before?.Invoke(call, volume) ?? Task.CompletedTask);
            await work();
            return new Nothing();
        }
        finally
        {
            _busy.TryRemove(volume, out _);
        }
    }

    private async Task StageAsync(NodeStageVolumeRequest request)
    {
        var path = PathOf(request.StagingTargetPath);
        Demand(Abilities.Contains(Ability.StageUnstageVolume), "stage of a driver that does not");
        Demand(Directory.Exists(path), $"stage in {path}, which is not there");
        Demand(request.VolumeCapability is { AccessMode.Mode: not Access.Unknown, AccessTypeCase: not VolumeCapability.AccessTypeOneofCase.None }, "stage without a capability");
        Demand(_staged.All(s => (s.Key == path) == (s.Value == request.VolumeId)), $"stage of {request.VolumeId} in a second place, or in that of another");
        if (!_staged.ContainsKey(path))
        {
            await RunAsync("mount", "--bind", DataOf(request.VolumeId), path);
            _staged[path] = request.VolumeId;
        }
    }

    private async Task PublishAsync(NodePublishVolumeRequest request)
    {
        var (volume, target) = (request.VolumeId, PathOf(request.TargetPath));
        var isStaged = Abilities.Contains(Ability.StageUnstageVolume) && !volume.StartsWith("csi-", StringComparison.Ordinal);
        Demand(isStaged ? _staged.GetValueOrDefault(PathOf(request.StagingTargetPath)) == volume : request.StagingTargetPath.Length == 0, $"publish of {volume} that is not staged as it must be");
        Demand(Directory.Exists(Path.GetDirectoryName(target)), $"publish at {target}, whose directory is not there");
        if (_published.TryGetValue(target, out var before))
        {
            Demand(before.VolumeId == volume && before.Readonly == request.Readonly && before.VolumeCapability.Equals(request.VolumeCapability), $"publish at {target} in another way than before");
            return;
        }

        Demand(request.VolumeCapability.AccessMode.Mode != Access.SingleNodeSingleWriter || _published.Values.All(p => p.VolumeId != volume), $"publish of {volume} for a second writer");
        string? source;
        if (request.VolumeCapability.Block is not null)
        {
            if (!_devices.TryGetValue(volume, out source))
            {
                await File.WriteAllBytesAsync(DiskOf(volume), new byte[1 << 20]);
                source = _devices[volume] = (await RunAsync("losetup", "--find", "--show", DiskOf(volume))).Trim();
            }

            await File.WriteAllBytesAsync(target, []);
        }
        else
        {
            source = isStaged ? PathOf(request.StagingTargetPath) : DataOf(volume);
            Directory.CreateDirectory(target);
        }

        await RunAsync("mount", "-o", request.Readonly ? "bind,ro" : "bind", source, target);
        _published[target] = request;
    }

    private async Task UnpublishAsync(NodeUnpublishVolumeRequest request)
    {
        var target = PathOf(request.TargetPath);
        if (_published.TryGetValue(target, out var published) && !Lies)
        {
            Demand(published.VolumeId == request.VolumeId, $"unpublish of {request.VolumeId} where another volume is");
            await UnmountAsync(target);
            _published.TryRemove(target, out _);
        }
    }

    private async Task UnstageAsync(NodeUnstageVolumeRequest request)
    {
        var path = PathOf(request.StagingTargetPath);
        Demand(_published.Values.All(p => p.VolumeId != request.VolumeId), $"unstage of {request.VolumeId} while it is published");
        if (_staged.TryGetValue(path, out var staged))
        {
            Demand(staged == request.VolumeId, $"unstage of {request.VolumeId} where another volume is");
            await UnmountAsync(path);
            _staged.TryRemove(path, out _);
        }
    }

    private Task DemandPublishedAsync(string path)
    {
        Demand(_published.ContainsKey(PathOf(path)), $"nothing is published at {path}");
        return Task.CompletedTask;
    }

    /// <summary>Where a path of the driver's own pod lies on the machine.</summary>
    private string PathOf(string path)
    {
        Demand(path.StartsWith(KnownRoot + "/", StringComparison.Ordinal), $"\"{path}\" is not in {KnownRoot}, which alone the driver has mounted");
        return (Astray ?? _root) + path[KnownRoot.Length..];
    }

    private void Demand(bool holds, string violation)
    {
        if (!holds)
        {
            _violations.Enqueue(violation);
            throw new RpcException(new Status(StatusCode.FailedPrecondition, violation));
        }
    }

    // Lazily: a process that another test is starting has, for a moment, every file open that this one had.
    private Task<string> UnmountAsync(string path) => RunAsync("umount", "--lazy", path);

    private async Task<string> RunAsync(params string[] command)
    {
        string[] words = _machine is { } id ? ["nsenter", "--target", id.ToString(CultureInfo.InvariantCulture), "--mount", "--pid", "--", .. command] : command;
        using var process = Process.Start(new ProcessStartInfo(words[0], words[1..]) { RedirectStandardOutput = true, RedirectStandardError = true })!;
        var (output, errors) = (process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        await process.WaitForExitAsync();
        if (process.ExitCode != 0)
        {
            // Somebody else has been at its mounts.
            _violations.Enqueue($"{string.Join(' ', command)}: {await errors}");
        }

        return await output;
    }
}
