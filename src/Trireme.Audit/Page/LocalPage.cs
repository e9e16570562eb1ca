using System.Net;
using System.Security.Cryptography;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Trireme.Component.Lifetime;

namespace Trireme.Audit.Page;

/// <summary>The page on this machine's loopback. Other users of the machine, and other pages in the browser, reach that too: they lack the token in its address.</summary>
public static class LocalPage
{
    /// <summary>Serves until cancelled.</summary>
    /// <param name="page">What answers.</param>
    /// <param name="port">0 for a free one.</param>
    /// <param name="listening">Is told the address for the browser.</param>
    /// <param name="cancellationToken">Ends it.</param>
    /// <exception cref="AddressUnavailableException">The port is taken.</exception>
    public static async Task RunAsync(PageHandler page, int port, Action<string> listening, CancellationToken cancellationToken)
    {
        var token = RandomNumberGenerator.GetHexString(32, lowercase: true);

        // The others would read settings from the working directory, and watch all that is below it.
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Logging.AddSimpleConsole().AddFilter((category, level) => level >= LogLevel.Error && category?.Contains("Kestrel", StringComparison.Ordinal) == true);
        builder.Services.AddSingleton<IHostLifetime, NoLifetime>();
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, port));
        await using var app = builder.Build();
        app.Run(http =>
        {
            var shown = Encoding.UTF8.GetBytes(http.Request.Headers.Authorization.ToString());
            if (PageHandler.IsPrivate(http.Request.Path) && !CryptographicOperations.FixedTimeEquals(shown, Encoding.UTF8.GetBytes("Bearer " + token)))
            {
                http.Response.StatusCode = StatusCodes.Status401Unauthorized;
                return Task.CompletedTask;
            }

            return page.HandleAsync(http);
        });
        await app.ListenAsync(cancellationToken);
        listening($"{app.Urls.First()}/ui/#{token}");
        await app.WaitForShutdownAsync(cancellationToken);
    }
}
