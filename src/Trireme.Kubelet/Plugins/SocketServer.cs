using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Trireme.Component.Files;
using Trireme.Component.Lifetime;

namespace Trireme.Kubelet.Plugins;

/// <summary>Serves gRPC on a Unix socket that only root can use.</summary>
internal static class SocketServer
{
    private static readonly TimeSpan s_retryPeriod = TimeSpan.FromSeconds(30);

    /// <summary>Replaces the socket at <paramref name="path"/> and serves until cancelled.</summary>
    public static async Task RunAsync<TService>(
        string path,
        TService service,
        Action<WebApplication> map,
        TimeProvider time,
        ILoggerFactory loggers,
        CancellationToken cancellationToken
    )
        where TService : class
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await ServeAsync(path, service, map, time, loggers, cancellationToken);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or AddressUnavailableException)
            {
                // A full disk must not stop the kubelet, which is what frees space.
                loggers.CreateLogger<TService>().LogWarning("Failed to listen on {Socket}: {Error}", path, e.Message);
                await Task.Delay(s_retryPeriod, time, cancellationToken);
            }
        }
    }

    private static async Task ServeAsync<TService>(
        string path,
        TService service,
        Action<WebApplication> map,
        TimeProvider time,
        ILoggerFactory loggers,
        CancellationToken cancellationToken
    )
        where TService : class
    {
        File.Delete(path);

        // The full path may exceed the 108 bytes of a socket address.
        using var directory = HeldFile.Open(Path.GetDirectoryName(path)!);
        var address = Path.Combine(directory.Path, Path.GetFileName(path));
        var builder = Listening.CreateBuilder(loggers, time);
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.RequestHeaderEncodingSelector = name => name == ":authority" ? new LocalhostEncoding() : null;
            kestrel.ListenUnixSocket(address, listen => listen.Protocols = HttpProtocols.Http2);
        });
        builder.Services.AddGrpc();
        builder.Services.AddSingleton(service);
        await using var server = builder.Build();
        map(server);
        await server.ListenAsync(cancellationToken);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        await Task.Delay(Timeout.InfiniteTimeSpan, time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await server.StopAsync(cancellationToken);
    }

    /// <summary>
    /// Decodes any value as "localhost". Go clients send the socket's path as <c>:authority</c>. Kestrel rejects that
    /// as an invalid host, and has no other hook before the check.
    /// </summary>
    private sealed class LocalhostEncoding : Encoding
    {
        private const string Host = "localhost";

        public override int GetMaxCharCount(int byteCount) => Host.Length;

        public override int GetCharCount(byte[] bytes, int index, int count) => Host.Length;

        public override int GetChars(byte[] bytes, int byteIndex, int byteCount, char[] chars, int charIndex)
        {
            Host.CopyTo(chars.AsSpan(charIndex));
            return Host.Length;
        }

        public override int GetMaxByteCount(int charCount) => throw new NotSupportedException();

        public override int GetByteCount(char[] chars, int index, int count) => throw new NotSupportedException();

        public override int GetBytes(char[] chars, int charIndex, int charCount, byte[] bytes, int byteIndex) =>
            throw new NotSupportedException();
    }
}
