using System.CommandLine;
using Trireme.Api.Documents;
using Trireme.ApiServer;
using Trireme.Cluster;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Registries;
using Trireme.Cluster.Supervision;
using Trireme.Commands.Components;
using Trireme.Kubelet.Images.Providers;
using Trireme.Output;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Commands.Configuration;

/// <summary>Gives the command lines and files of a configuration to the components' own parsers.</summary>
internal static class ComponentValidation
{
    /// <exception cref="ConfigurationException">A component would refuse to start.</exception>
    public static async Task RunAsync(
        Command root,
        MachineDirectory directory,
        MachineConfig config,
        CancellationToken cancellationToken
    )
    {
        var programs = new Programs { Trireme = ["trireme"] };
        var components = new MachineComponents(directory, config, KnownEndpoints.Load(directory), programs);
        Check(MachineComponents.ApiServer, parsed =>
            ApiServerFiles.Validate(ApiServerCommand.Options(parsed), TimeProvider.System)
        );
        Check(MachineComponents.ControllerManager, parsed => ControllerManagerCommand.Options(parsed));
        Check(MachineComponents.Scheduler, parsed => SchedulerCommand.Options(parsed));
        Check(MachineComponents.Kubelet, parsed => KubeletCommand.OptionsOf(parsed));
        var providers = Path.Combine(directory.Root, RegistryFiles.ProvidersFile);
        if (File.Exists(providers))
        {
            _ = new CredentialProviderConfig(await InputFile.ReadAsync(providers, cancellationToken), providers);
        }

        Check(MachineComponents.Proxy, null);

        if (
            config.ExtraArgumentsOf(MachineComponents.Etcd) is { Length: > 0 } flags
            && new EngineChoice(config.Engines, EngineFolder.Of(config)).Find(programs.Etcd) is { } etcd
        )
        {
            // etcd parses all flags before it prints its version.
            var result = await new ChildProcess(etcd, [.. flags, "--version"], TimeSpan.FromMinutes(1)).RunAsync(
                cancellationToken
            );
            if (result.FirstErrorLine is { } error)
            {
                throw new ConfigurationException($"Invalid etcd flags: {error}");
            }
        }

        void Check(string component, Action<ParseResult>? read)
        {
            if (!MachineComponents.Of(config).Contains(component))
            {
                return;
            }

            try
            {
                var parsed = root.Parse(components.Spec(component).Arguments);
                if (parsed.Errors.Count > 0)
                {
                    throw new UsageException(parsed.Errors[0].Message);
                }

                read?.Invoke(parsed);
            }
            catch (Exception e) when (e is UsageException or ArgumentException or FormatException)
            {
                throw new ConfigurationException(
                    $"Invalid {component} flags: {e.Message.TrimEnd('.')} (see 'trireme {component} --help')"
                );
            }
        }
    }
}
