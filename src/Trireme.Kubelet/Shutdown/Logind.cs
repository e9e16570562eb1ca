using System.Globalization;
using System.Threading.Channels;
using Microsoft.Win32.SafeHandles;
using Tmds.DBus.Protocol;

namespace Trireme.Kubelet.Shutdown;

/// <summary>systemd's logind, which tells that a machine goes down and waits for those who asked it to. One connection; it ends with the bus or with logind.</summary>
/// <remarks>https://www.freedesktop.org/software/systemd/man/latest/org.freedesktop.login1.html</remarks>
internal sealed class Logind : IDisposable
{
    private const string Service = "org.freedesktop.login1";
    private const string Path = "/org/freedesktop/login1";
    private const string Manager = "org.freedesktop.login1.Manager";

    private readonly DBusConnection _bus;
    private readonly Channel<bool> _announcements = Channel.CreateUnbounded<bool>();

    private Logind(DBusConnection bus) => _bus = bus;

    /// <summary>The usual timeout of D-Bus clients. The library has none.</summary>
    public static TimeSpan CallTimeout { get; } = TimeSpan.FromSeconds(25);

    /// <summary>True each time that the machine begins to go down, false when that was called off. Ends when nothing more can be heard.</summary>
    public ChannelReader<bool> Announcements => _announcements.Reader;

    /// <summary>Connects, and listens from then on.</summary>
    /// <param name="address">Of the system's message bus.</param>
    /// <exception cref="DBusExceptionBase">There is no bus, or no logind on it.</exception>
    public static async Task<Logind> ConnectAsync(string address)
    {
        var logind = new Logind(new DBusConnection(address));
        try
        {
            await logind._bus.ConnectAsync().AsTask().WaitAsync(CallTimeout);
            await logind._bus.WatchSignalAsync(
                Service, Path, Manager, "PrepareForShutdown", static (message, _) => message.GetBodyReader().ReadBool(), (Action<Notification<bool>>)logind.Hear, ObserverFlags.EmitAll)
                .AsTask().WaitAsync(CallTimeout);
            return logind;
        }
        catch
        {
            logind.Dispose();
            throw;
        }
    }

    public void Dispose() => _bus.Dispose();

    /// <summary>Whether the machine is going down.</summary>
    public async Task<bool> IsPreparingAsync() => (await ReadAsync("PreparingForShutdown")).GetBool();

    /// <summary>How long logind waits at most for all who asked it to.</summary>
    public async Task<TimeSpan> LongestDelayAsync() => TimeSpan.FromMicroseconds((await ReadAsync("InhibitDelayMaxUSec")).GetUInt64());

    /// <summary>Makes logind wait before it lets the machine go down, until what is returned is disposed or this process is gone.</summary>
    public Task<SafeFileHandle> DelayShutdownAsync()
    {
        using var writer = _bus.GetMessageWriter();
        writer.WriteMethodCallHeader(Service, Path, Manager, "Inhibit", "ssss", MessageFlags.None);
        writer.WriteString("shutdown");
        writer.WriteString("kubelet");
        writer.WriteString("Kubelet needs time to handle node shutdown");
        writer.WriteString("delay");
        return _bus.CallMethodAsync(writer.CreateMessage(), static (message, _) => message.GetBodyReader().ReadHandle<SafeFileHandle>()!, null);
    }

    /// <summary>Sets how long logind waits at most, until the machine is started anew.</summary>
    /// <param name="delay">At most this long.</param>
    /// <param name="directory">Of logind's configuration.</param>
    public async Task SetLongestDelayAsync(TimeSpan delay, string directory)
    {
        const int hangUp = 1;
        Directory.CreateDirectory(directory);

        // The last name wins, and Debian's unattended-upgrades sets 30 s in a file of its own name.
        await File.WriteAllTextAsync(
            System.IO.Path.Combine(directory, "zz-kubelet.conf"), string.Create(CultureInfo.InvariantCulture, $"[Login]\nInhibitDelayMaxSec={Math.Ceiling(delay.TotalSeconds)}\n"));
        await _bus.CallMethodAsync(Signal());

        MessageBuffer Signal()
        {
            using var writer = _bus.GetMessageWriter();
            writer.WriteMethodCallHeader("org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager", "KillUnit", "ssi", MessageFlags.None);
            writer.WriteString("systemd-logind.service");
            writer.WriteString("all");
            writer.WriteInt32(hangUp);
            return writer.CreateMessage();
        }
    }

    private void Hear(Notification<bool> notification)
    {
        if (notification.HasValue)
        {
            _announcements.Writer.TryWrite(notification.Value);
        }
        else
        {
            _announcements.Writer.TryComplete();
        }
    }

    private Task<VariantValue> ReadAsync(string property)
    {
        using var writer = _bus.GetMessageWriter();
        writer.WriteMethodCallHeader(Service, Path, "org.freedesktop.DBus.Properties", "Get", "ss", MessageFlags.None);
        writer.WriteString(Manager);
        writer.WriteString(property);
        return _bus.CallMethodAsync(writer.CreateMessage(), static (message, _) => message.GetBodyReader().ReadVariantValue(), null);
    }
}
