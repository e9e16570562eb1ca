// The floors of bench/ingress. With one URL, Kestrel answers there. With two, YARP forwards from the first to the second.
// With --socket, a kept socket takes YARP's place. It parses nothing, so no real forwarder on Kestrel can be faster.
using System.Collections.Concurrent;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Yarp.ReverseProxy.Forwarder;

if (args is not ([_] or [_, _] or [_, _, "--socket"]))
{
    Console.Error.WriteLine("usage: Trireme.Bench.Ingress URL [BACKEND-URL [--socket]]");
    return 2;
}

// Requests then run on the thread that read them. .NET has another variable to read on the threads that poll.
var runsInline = Environment.GetEnvironmentVariable("INLINE_PIPES") == "1";
var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
builder.WebHost.UseKestrelCore().UseSockets(sockets => sockets.UnsafePreferInlineScheduling = runsInline);
builder.Services.AddHttpForwarder();
await using var application = builder.Build();
var forwarder = application.Services.GetRequiredService<IHttpForwarder>();
using var backend = new HttpMessageInvoker(
    new SocketsHttpHandler
    {
        UseProxy = false,
        UseCookies = false,
        AllowAutoRedirect = false,
        ActivityHeadersPropagator = null,
    }
);
var page = new byte[1024];
var request = "GET / HTTP/1.1\r\nHost: bench\r\n\r\n"u8.ToArray();
ConcurrentStack<Socket> idle = [];
application.Run(async http =>
{
    if (args is [_, var destination])
    {
        await forwarder.SendAsync(http, destination, backend);
        return;
    }

    if (args is [_, var url, _])
    {
        await ExchangeAsync(url);
    }

    http.Response.ContentLength = page.Length;
    await http.Response.BodyWriter.WriteAsync(page);
});
await application.RunAsync(args[0]);
return 0;

async ValueTask ExchangeAsync(string url)
{
    if (!idle.TryPop(out var socket))
    {
        socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(new Uri(url).Host, new Uri(url).Port);
    }

    using var response = System.Buffers.MemoryPool<byte>.Shared.Rent(4096);
    await socket.SendAsync(request.AsMemory());
    if (await socket.ReceiveAsync(response.Memory) <= page.Length)
    {
        throw new IOException("The response did not arrive in one piece");
    }

    idle.Push(socket);
}
