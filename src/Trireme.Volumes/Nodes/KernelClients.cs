using System.Runtime.InteropServices;
using System.Text;
using Trireme.Ceph;
using Trireme.Ceph.Mounts;
using Trireme.Primitives;

namespace Trireme.Volumes.Nodes;

/// <summary>Opens volumes with the kernel's rbd and ceph modules.</summary>
internal sealed class KernelClients(NodePluginOptions options, CephClient ceph)
{
    private const string InitialPidNamespace = "pid:[4026531836]";

    // A shared client could not be fenced for one volume alone.
    private const string ClientOptions = "noshare,ms_mode=prefer-crc";

    private static readonly Version s_firstWithMessengerV2 = new(5, 11);

    public static async Task<bool> IsAvailableAsync(VolumeKind kind, CancellationToken cancellationToken)
    {
        // A kernel client would outlive a machine that is only a set of namespaces.
        var ownsKernel = new FileInfo("/proc/self/ns/pid").LinkTarget == InitialPidNamespace;
        if (!ownsKernel || Environment.OSVersion.Version < s_firstWithMessengerV2)
        {
            return false;
        }

        var module = kind == VolumeKind.Rbd ? "rbd" : "ceph";
        return Directory.Exists($"/sys/module/{module}")
            || (await HostTool.TryAsync(["modprobe", module], cancellationToken)).Succeeded;
    }

    /// <summary>Returns the device, without what udev read from it before the previous writer was fenced.</summary>
    public static async Task<string> PrepareDeviceAsync(ClientDirectory client, CancellationToken cancellationToken)
    {
        var device = DeviceOf(client);
        await HostTool.RunAsync(["blockdev", "--flushbufs", device], cancellationToken);
        return device;
    }

    /// <summary>Maps an image or mounts a CephFS directory, and returns the client's address.</summary>
    public async Task<string> OpenAsync(ClientDirectory client, VolumeSpec spec, CancellationToken cancellationToken)
    {
        var addressFile =
            spec.Handle.Kind == VolumeKind.Rbd
                ? await MapAsync(spec, cancellationToken)
                : await MountAsync(client, spec, cancellationToken);
        return ClientDirectory.FindAddress(await File.ReadAllTextAsync(addressFile, cancellationToken))
            ?? throw new IOException($"{addressFile} has no client address");
    }

    private static string DeviceOf(ClientDirectory client) =>
        client.FindDevice() ?? throw new IOException($"volume {client.Volume} is not mapped");

    private static string ReadAttribute(string path, string name)
    {
        var value = new byte[64];
        var length = (int)Libc.GetAttribute(path, name, value, (nuint)value.Length);
        return length >= 0
            ? Encoding.ASCII.GetString(value, 0, length)
            : throw new IOException($"cannot read {name} of {path}: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    private async Task<string> MapAsync(VolumeSpec spec, CancellationToken cancellationToken)
    {
        // The answer to a keepalive brings the newest OSD map, even while the client's monitor is dead.
        var mapOptions = $"{ClientOptions},noudev,osdkeepalive=1,{(spec.IsReadOnly ? "ro" : "rw")}";
        var device = await ceph.RbdAsync(["map", spec.Handle.ImageSpec, "-o", mapOptions], cancellationToken);
        return $"/sys/bus/rbd/devices/{device.Trim().Replace("/dev/rbd", "", StringComparison.Ordinal)}/client_addr";
    }

    private async Task<string> MountAsync(ClientDirectory client, VolumeSpec spec, CancellationToken cancellationToken)
    {
        var mountOptions =
            $"{ClientOptions},name={options.CephUser},conf={options.CephConfig},mds_namespace={CephNames.FileSystem}";
        await HostTool.RunAsync(
            ["mount", "--no-mtab", "-t", "ceph", $":{spec.CephFsPath}", client.Mount, "-o", mountOptions],
            cancellationToken
        );
        var cluster = ReadAttribute(client.Mount, "ceph.cluster_fsid");
        return $"/sys/kernel/debug/ceph/{cluster}.{ReadAttribute(client.Mount, "ceph.client_id")}/status";
    }
}
