using System.CommandLine;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;
using Trireme.Component.Lifetime;
using Trireme.Output;

namespace Trireme.Commands.Components;

/// <summary><c>trireme demo</c>: the web server in the demo's containers; it says which pod answers.</summary>
internal static class DemoCommand
{
    public static Command Create()
    {
        var port = new Option<int>("--port") { Description = "Port to listen on", DefaultValueFactory = _ => 8080 };
        return new Command("demo", "Run the demo web server of 'up --demo'") { port }.Runs(async (parsed, cancellationToken) =>
        {
            var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
            builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.ListenAnyIP(parsed.GetValue(port)));
            await using var app = builder.Build();

            // Not the command's token: a request that is under way when the pod is told to stop would get 500.
            app.Run(context => context.Response.WriteAsync($"Hello from {Environment.MachineName}\n", context.RequestAborted));
            await app.ListenAsync(cancellationToken);
            Console.WriteLine($"{Environment.MachineName} is listening on port {parsed.GetValue(port)}");
            await app.WaitForShutdownAsync(cancellationToken);
            return ExitCode.Done;
        });
    }
}
