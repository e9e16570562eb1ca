// The floor of bench/ingress: YARP forwards every request to one backend, without routing or logging.
using System.Globalization;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Yarp.ReverseProxy.Forwarder;

if (args is not [var address, var plainPort, var tlsPort, var destination])
{
    Console.Error.WriteLine(
        "usage: Trireme.Bench.Ingress ADDRESS PORT TLS-PORT BACKEND-URL, beside tls.crt and tls.key"
    );
    return 2;
}

using var certificate = X509Certificate2.CreateFromPemFile("tls.crt", "tls.key");
var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
builder
    .WebHost.UseKestrelCore()
    .UseKestrelHttpsConfiguration()
    .ConfigureKestrel(kestrel =>
    {
        kestrel.Listen(At(plainPort));
        kestrel.Listen(At(tlsPort), listen => listen.UseHttps(certificate));
    });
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
application.Run(async http => await forwarder.SendAsync(http, destination, backend));
await application.RunAsync();
return 0;

IPEndPoint At(string port) => new(IPAddress.Parse(address), int.Parse(port, CultureInfo.InvariantCulture));
