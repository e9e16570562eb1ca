using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;

namespace Trireme.Ceph;

/// <summary>One librados session. Its calls block, and it closes only after the last of them has returned.</summary>
internal sealed class RadosConnection() : SafeHandle(0, ownsHandle: true)
{
    public override bool IsInvalid => handle == 0;

    public static RadosConnection Open(CephCredentials credentials, TimeSpan timeout)
    {
        var connection = new RadosConnection();
        try
        {
            Check(Librados.Create(out var cluster, "ceph", credentials.User, 0), "create a client");
            connection.SetHandle(cluster);
            connection.Configure(credentials, timeout);
            Check(Librados.Connect(connection), "connect");
            return connection;
        }
        catch (DllNotFoundException)
        {
            throw new CephException(CephException.NotInstalled, "librados.so.2 is missing: install ceph-common");
        }
        catch (CephException e)
        {
            connection.Dispose();

            // A missing keyring must not look like a missing volume.
            throw new CephException(e.IsNotFound ? CephException.InputOutput : e.Errno, e.Message);
        }
    }

    public static int Check(int result, string action, string detail = "")
    {
        if (result >= 0)
        {
            return result;
        }

        var reason = detail.Length > 0 ? detail : Marshal.GetPInvokeErrorMessage(-result);
        throw new CephException(-result, $"Ceph: {action}: {reason.ReplaceLineEndings(" ")}");
    }

    public string Run(CephCommand command)
    {
        var input = Encoding.UTF8.GetBytes(command.Input);
        var result = Librados.MonitorCommand(
            this,
            [command.ToJson()],
            1,
            input,
            (nuint)input.Length,
            out var output,
            out var outputLength,
            out var status,
            out var statusLength
        );
        var text = Take(output, outputLength);
        Check(result, command.Prefix, Take(status, statusLength).Trim());
        return text;
    }

    public bool TryTell(int osd, CephCommand command)
    {
        var result = Librados.OsdCommand(
            this,
            osd,
            [command.ToJson()],
            1,
            [],
            0,
            out var output,
            out _,
            out var status,
            out _
        );
        Librados.FreeBuffer(output);
        Librados.FreeBuffer(status);
        return result >= 0;
    }

    public T InPool<T>(string name, Func<RadosPool, T> action)
    {
        var isReferenced = false;
        DangerousAddRef(ref isReferenced);
        nint pool = 0;
        try
        {
            Check(Librados.OpenPool(this, name, out pool), $"open pool {name}");
            Librados.TryWhenFull(pool);
            return action(new RadosPool(pool));
        }
        finally
        {
            if (pool != 0)
            {
                Librados.ClosePool(pool);
            }

            DangerousRelease();
        }
    }

    protected override bool ReleaseHandle()
    {
        Librados.Shutdown(handle);
        return true;
    }

    private static string Take(nint buffer, nuint length)
    {
        var text = buffer == 0 ? "" : Marshal.PtrToStringUTF8(buffer, (int)length);
        Librados.FreeBuffer(buffer);
        return text;
    }

    private void Configure(CephCredentials credentials, TimeSpan timeout)
    {
        Check(Librados.ReadConfig(this, credentials.ConfigFile), $"read {credentials.ConfigFile}");
        var seconds = Math.Ceiling(timeout.TotalSeconds).ToString(CultureInfo.InvariantCulture);
        (string, string)[] options =
        [
            ("keyring", credentials.KeyringFile),
            ("client_mount_timeout", seconds),
            ("rados_mon_op_timeout", seconds),
            ("rados_osd_op_timeout", seconds),
            // A request to a dead OSD is sent elsewhere only once the client asks for a new map, after this long.
            ("objecter_timeout", "1"),
            ("objecter_tick_interval", "1"),
            ("ms_async_op_threads", "1"),
            ("admin_socket", ""),
            ("log_file", ""),
        ];
        foreach (var (name, value) in options)
        {
            Check(Librados.SetOption(this, name, value), $"set {name}");
        }
    }
}
