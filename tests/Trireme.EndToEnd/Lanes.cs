[assembly: CollectionBehavior(CollectionBehavior.CollectionPerAssembly)]

namespace Trireme.EndToEnd;

/// <summary>
/// Tests that never touch the shared lab. They run one after the other, and beside those that do if the host has two cores for each lab.
/// </summary>
[CollectionDefinition]
public sealed class OwnLabs;

/// <summary>Tests that start no machine, and mostly wait: a third lane, which is over long before the others.</summary>
[CollectionDefinition]
public sealed class WithoutMachines;

/// <summary>Tests that take all processors, or look at the whole host: they run last, with nothing beside them.</summary>
[CollectionDefinition(DisableParallelization = true)]
public sealed class Alone;
