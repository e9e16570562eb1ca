using System.Text;
using Trireme.Primitives;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Health;

/// <summary>Turns TCP MTU probing on during a repair. A value that the operator has set is left alone.</summary>
/// <remarks>It rescues the node's own connections, open ones too: those to the API server, etcd and Ceph.</remarks>
internal sealed class MtuProbing(string? stateFolder, string root = "/proc/sys")
{
    // Tells the next proxy to undo the setting. It holds the boot ID, because a reboot undoes it too.
    private readonly string? _marker = stateFolder is null ? null : Path.Combine(stateFolder, "mtu-probing");
    private bool? _isOurs;

    private string Setting => Path.Combine(root, "net/ipv4/tcp_mtu_probing");

    private string BootId => Sysctl.Read(Path.Combine(root, "kernel/random/boot_id")) ?? "";

    /// <summary>Returns null on success, else the error.</summary>
    public string? Set(bool isNeeded)
    {
        _isOurs ??= _marker is not null && Sysctl.Read(_marker) == BootId && Sysctl.Read(Setting) == "1";
        if (isNeeded == _isOurs || (isNeeded && Sysctl.Read(Setting) != "0"))
        {
            return null;
        }

        try
        {
            // The setting comes first, so that a full disk does not prevent the repair.
            File.WriteAllText(Setting, isNeeded ? "1" : "0");
            _isOurs = isNeeded;
            if (isNeeded && _marker is not null)
            {
                AtomicFile.Write(_marker, Encoding.UTF8.GetBytes(BootId), durable: false);
            }
            else if (File.Exists(_marker))
            {
                File.Delete(_marker);
            }

            return null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return error.Message;
        }
    }
}
