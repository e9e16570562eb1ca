// The floors of bench/ingress. With one URL, Kestrel answers there. With two, YARP forwards from the first to the second.
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Yarp.ReverseProxy.Forwarder;

if (args.Length is not (1 or 2))
{
    Console.Error.WriteLine("usage: Trireme.Bench.Ingress URL [BACKEND-URL]");
    return 2;
}

// With this variable, requests run on the threads that poll the sockets, as in nginx.
var runsInline = Environment.GetEnvironmentVariable("DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS") == "1";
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
application.Run(async http =>
{
    if (args is [_, var destination])
    {
        await forwarder.SendAsync(http, destination, backend);
        return;
    }

    http.Response.ContentLength = page.Length;
    await http.Response.BodyWriter.WriteAsync(page);
});
await application.RunAsync(args[0]);
return 0;
