using System.Diagnostics;
using System.Globalization;
using System.IO.Pipes;
using System.Text.RegularExpressions;
using Tmds.DBus.Protocol;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Shutdown;

/// <summary>A message bus of its own, with a logind on it that waits for whom it promised to, and reads its configuration when it is told to.</summary>
internal sealed partial class FakeLogind : IPathMethodHandler, IAsyncDisposable
{
    private const string Manager = "org.freedesktop.login1.Manager";

    // Guards what follows.
    private readonly Lock _lock = new();
    private readonly string _configuration;
    private readonly List<AnonymousPipeServerStream> _delays = [];
    private readonly Process _daemon;
    private readonly DBusConnection _bus;
    private TimeSpan _longest = TimeSpan.FromSeconds(5);
    private bool _preparing;

    private FakeLogind(string configuration, Process daemon, DBusConnection bus) => (_configuration, _daemon, _bus) = (configuration, daemon, bus);

    public string Path => "/org/freedesktop";

    public bool HandlesChildPaths => true;

    /// <summary>How long it waits at most.</summary>
    public TimeSpan Longest
    {
        get
        {
            lock (_lock)
            {
                return _longest;
            }
        }
    }

    /// <summary>How often somebody asked it to wait.</summary>
    public int Delays
    {
        get
        {
            lock (_lock)
            {
                return _delays.Count;
            }
        }
    }

    /// <param name="socket">Where the bus listens.</param>
    /// <param name="configuration">Directory of its configuration.</param>
    /// <param name="preparing">Whether the machine goes down already.</param>
    public static async Task<FakeLogind> StartAsync(string socket, string configuration, bool preparing = false)
    {
        File.Delete(socket);
        var settings = socket + ".conf";
        await File.WriteAllTextAsync(
            settings,
            $"""
            <!DOCTYPE busconfig PUBLIC "-//freedesktop//DTD D-Bus Bus Configuration 1.0//EN" "http://www.freedesktop.org/standards/dbus/1.0/busconfig.dtd">
            <busconfig><listen>unix:path={socket}</listen><policy context="default"><allow send_destination="*"/><allow receive_sender="*"/><allow own="*"/><allow user="*"/></policy></busconfig>
            """);
        var start = new ProcessStartInfo("dbus-daemon", ["--config-file=" + settings, "--nofork", "--nopidfile", "--print-address"]) { RedirectStandardOutput = true, RedirectStandardError = true };
        var daemon = Process.Start(start)!;

        // Its socket is there before it listens; its address it says after that.
        using var deadline = Eventually.Deadline();
        Assert.NotNull(await daemon.StandardOutput.ReadLineAsync(deadline.Token));
        var logind = new FakeLogind(configuration, daemon, new DBusConnection("unix:path=" + socket)) { _preparing = preparing };
        await logind._bus.ConnectAsync();
        logind._bus.AddMethodHandler(logind);
        await logind._bus.RequestNameAsync("org.freedesktop.systemd1", RequestNameOptions.None);
        await logind._bus.RequestNameAsync("org.freedesktop.login1", RequestNameOptions.None);
        return logind;
    }

    /// <summary>Says that the machine goes down, or that it does not after all.</summary>
    public void Announce(bool goesDown)
    {
        lock (_lock)
        {
            _preparing = goesDown;
        }

        using var writer = _bus.GetMessageWriter();
        writer.WriteSignalHeader(null, "/org/freedesktop/login1", Manager, "PrepareForShutdown", "b");
        writer.WriteBool(goesDown);
        Assert.True(_bus.TrySendMessage(writer.CreateMessage()));
    }

    /// <summary>Whether the one who asked last still wants it to wait.</summary>
    public async Task UntilReleasedAsync()
    {
        AnonymousPipeServerStream last;
        lock (_lock)
        {
            last = _delays[^1];
        }

        using var deadline = Eventually.Deadline();
        Assert.Equal(0, await last.ReadAsync(new byte[1], deadline.Token));
    }

    public ValueTask HandleMethodAsync(MethodContext context)
    {
        lock (_lock)
        {
            switch (context.Request.MemberAsString)
            {
                case "Inhibit":
                    var pipe = new AnonymousPipeServerStream(PipeDirection.In);
                    _delays.Add(pipe);
                    using (var writer = context.CreateReplyWriter("h"))
                    {
                        writer.WriteHandle(pipe.ClientSafePipeHandle);
                        context.Reply(writer.CreateMessage());
                    }

                    break;
                case "Get":
                    var reader = context.Request.GetBodyReader();
                    Assert.Equal(Manager, reader.ReadString());
                    using (var writer = context.CreateReplyWriter("v"))
                    {
                        writer.WriteVariant(reader.ReadString() == "PreparingForShutdown" ? _preparing : (ulong)_longest.TotalMicroseconds);
                        context.Reply(writer.CreateMessage());
                    }

                    break;
                case "KillUnit":
                    var texts = Directory.EnumerateFiles(_configuration, "*.conf").Select(File.ReadAllText);
                    _longest = TimeSpan.FromSeconds(int.Parse(DelaySetting().Match(texts.Single()).Groups[1].Value, CultureInfo.InvariantCulture));
                    using (var writer = context.CreateReplyWriter(null))
                    {
                        context.Reply(writer.CreateMessage());
                    }

                    break;
                default:
                    context.ReplyUnknownMethodError();
                    break;
            }
        }

        return ValueTask.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        _bus.Dispose();
        _daemon.Kill();
        await _daemon.WaitForExitAsync();
        _daemon.Dispose();
        _delays.ForEach(d => d.Dispose());
    }

    [GeneratedRegex(@"^\[Login\]\nInhibitDelayMaxSec=(\d+)\n$")]
    private static partial Regex DelaySetting();
}
